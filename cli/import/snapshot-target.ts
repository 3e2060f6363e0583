// Takes the snapshot that keeps the rows which a correction overwrites or deletes.
import { type Target, askNode, tableParameters } from "../../node/admin/admin-client.ts"
import { DEFAULTS } from "../../node/settings/config.ts"
import { guessMachines, parseHosts, reachableNodes } from "../client/reachable-nodes.ts"
import type { Table } from "./read-schema.ts"

export interface TargetNodes {
  /** The host of --to. */
  readonly host: string
  /** The value of --snapshot-hosts. */
  readonly hosts: string | undefined
  /** The members of the cluster that CQL reaches. */
  readonly hostIds: readonly string[]
}

/** Resolves with the snapshot's name once every node has it. */
export async function snapshotTarget(nodes: TargetNodes, tables: readonly Table[]): Promise<string> {
  const tag = `before-correction-${Date.now()}`
  try {
    const { targets, hostIds: reached } = await reachableNodes(await adminPorts(nodes), "--snapshot-hosts")
    // The admin ports could belong to another cluster on the same machines.
    const own = nodes.hostIds.map((hostId) => {
      const target = targets[reached.indexOf(hostId)]
      if (target === undefined) throw new Error(`none of the admin ports belongs to node ${hostId}`)
      return target
    })
    for (const { keyspace, name } of tables) {
      const parameters = [["tag", tag] as const, ...tableParameters(keyspace, [name])]
      await Promise.all(own.map((target) => askNode(target, "snapshot", parameters)))
    }
    return tag
  } catch (cause) {
    const advice = "Every node must be up; check --snapshot-hosts and BELVEDERE_ADMIN_TOKEN"
    throw new Error(`Cannot snapshot the target, so nothing was corrected: ${(cause as Error).message}. ${advice}`, {
      cause,
    })
  }
}

async function adminPorts({ host, hosts }: TargetNodes): Promise<Target[]> {
  const port = String(DEFAULTS.adminPort)
  if (hosts !== undefined) return parseHosts(hosts, port, "--snapshot-hosts")
  return guessMachines({ host, port })
}
