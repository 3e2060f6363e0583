// Collects the state of the nodes of `belvedere node --nodes`, for `belvedere watch`.
import type { NodeWatch } from "../../node/admin/node-watch.ts"
import { readMachineEndpoint } from "../../node/local/machine-endpoint.ts"
import { splitEndpoint } from "../../runtime/endpoint.ts"
import { machineReportOf, nullIfUnreachable } from "../client/machine-nodes.ts"
import { type ClusterWatch, type WatchedNode, levelsOf } from "./cluster-watch.ts"

const NODE_TIMEOUT_MS = 2000

export type ShownNode = Pick<WatchedNode, "name" | "state" | "figures">
/** The part of ClusterWatch that a terminal shows. */
export type ShownWatch = Omit<ClusterWatch, "nodes" | "ring" | "commands"> & { readonly nodes: readonly ShownNode[] }

export async function watchMachine(directory: string): Promise<ShownWatch> {
  const machine = readMachineEndpoint(directory)
  if (machine === null)
    throw new Error(`the nodes in ${directory} are stopped, or run on another host or in a container`)
  const reports = await Promise.all(
    machine.ports.map((port) =>
      machineReportOf({ host: machine.host, port: String(port) }, "?watch", NODE_TIMEOUT_MS).catch(nullIfUnreachable),
    ),
  )
  const names = new Map(reports.map((report, index) => [report?.endpoint, `node${index + 1}`]))
  const nodes = reports.map((report, index): ShownNode => {
    const [name, watch] = [`node${index + 1}`, report?.watch]
    if (watch?.stoppedBy !== null) return { name, state: watch === undefined ? "running" : "failed", figures: null }
    const up = watch.up.map((endpoint) => names.get(endpoint) ?? endpoint)
    return { name, state: "running", figures: { ...watch, up, levels: watch.isServing ? servedLevels(watch) : [] } }
  })
  const problems = reports
    .flatMap((report) => report?.watch ?? [])
    .flatMap((watch) => [...downOwners(watch).map((owner) => `${owner} is down`), ...watch.incomplete])
  const faults = [...new Set(problems)].map((words) => ({ number: null, words }))
  return { atMs: Date.now(), nodes, links: [], faults, events: [] }
}

function downOwners({ ring, up }: NodeWatch): string[] {
  return [...new Set(ring.map(([, owner]) => owner))].filter((owner) => !up.includes(owner))
}

/** With three or more addresses, it assumes that a key's replicas have different ones. */
function servedLevels(watch: NodeWatch): readonly string[] {
  const owners = [...new Set(watch.ring.map(([, owner]) => owner))]
  const down = [...downOwners(watch), ...owners.filter((owner) => watch.notStoring.includes(owner))]
  const machines = addressCount(owners)
  return machines < 3
    ? levelsOf(owners.length, owners.length - down.length)
    : levelsOf(machines, machines - addressCount(down))
}

function addressCount(endpoints: readonly string[]): number {
  return new Set(endpoints.map((endpoint) => splitEndpoint(endpoint).address)).size
}
