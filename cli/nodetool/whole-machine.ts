// `nodetool --machine`: runs a command on every node of a machine. A failure on one node does not stop the others, but
// the command succeeds only if it has succeeded on all, and has reached every member that the cluster has there.
// A cancellation on one node ends the command.
import { type Requester, type Target, askNode, run } from "../../node/admin/admin-client.ts"
import { type MachineNode, machineNodes, machineReportOf } from "../client/machine-nodes.ts"
import { type Format, type Session, formatted } from "./report.ts"
import { assert } from "../../runtime/pure.ts"

const BY_PORT = "name the admin port of each with -p"

export interface MachineCommand {
  readonly name: string
  /** See COMMAND_SCOPES. */
  readonly isTogether: boolean
  readonly format: Format | undefined
  /** Runs the command on one node. It prints its errors, and sets the exit code. */
  run(session: Session): Promise<unknown>
}

export async function runOnMachine(first: Target, command: MachineCommand): Promise<void> {
  const report = await machineReportOf(first)
  assert(report !== null, "nodetool has no simulated targets")
  const nodes = machineNodes(first, report)
  // Operations have no timeout, so a frozen node must be found beforehand.
  const probes = await Promise.allSettled(nodes.map(({ target }) => machineReportOf(target)))
  const live = nodes.filter((_, index) => probes[index]?.status === "fulfilled")
  const requesterOf = requesters(live, command.isTogether)
  const startedAtMs = Date.now()
  const results: Record<number, unknown> = {}
  const failed: string[] = []
  let exitCode = 0
  for (const [index, probe] of probes.entries()) {
    const node = nodes[index] as MachineNode
    if (probe.status === "rejected" && report.left.includes(index)) continue
    if (command.format === undefined && nodes.length > 1) process.stdout.write(`== ${node.name}\n`)
    const rest = nodes.slice(index + 1).map(({ name }) => name)
    const mayStop = rest.length > 0 && live.includes(node) && !command.isTogether
    const before = mayStop ? await cancellations(node, command.name) : null
    process.exitCode = 0
    await run(async () => {
      if (probe.status === "rejected") throw probe.reason
      await command.run({
        ask: requesterOf(node),
        hostId: probe.value?.hostId ?? "",
        all: live.map(requesterOf),
        startedAtMs,
        collect: (result) => (results[node.adminPort] = result),
      })
    })
    if (process.exitCode !== 0) failed.push(node.name)
    exitCode = Math.max(exitCode, process.exitCode)
    // The outcome does not tell: a command that is cancelled during its last table succeeds.
    if (before !== null && ((await cancellations(node, command.name)) ?? 0) > before) {
      process.stderr.write(`error: ${command.name} was cancelled, and has not run on ${rest.join(", ")}\n`)
      exitCode = 2
      break
    }
  }
  if (command.format !== undefined) process.stdout.write(await formatted(results, command.format))
  if (failed.length > 0) process.stderr.write(`error: ${command.name} failed on ${failed.join(", ")}\n`)
  process.exitCode = exitCode
  const reached = probes.map((probe) => probe.status === "fulfilled" && probe.value?.endpoint)
  const missed = report.members.filter((endpoint) => !reached.includes(endpoint))
  if (missed.length === 0) return
  const advice = live.length < nodes.length ? "" : `. They were not started with this node by --nodes: ${BY_PORT}`
  throw new Error(`These members of the machine were not reached: ${missed.join(", ")}${advice}`)
}

/** Resolves with null if the node does not respond. */
async function cancellations({ target }: MachineNode, kind: string): Promise<number | null> {
  const report = await machineReportOf(target).catch(() => null)
  return report && (report.cancelled[kind] ?? 0)
}

/** Names the nodes that a command without --machine leaves out. The command itself reports a failure to connect. */
export async function noteOmittedNodes(target: Target, command: string): Promise<void> {
  const report = await machineReportOf(target).catch(() => null)
  if (report === null) return
  const others = report.members.filter((endpoint) => endpoint !== report.endpoint)
  const omitted = machineNodes(target, report)
    .toSpliced(report.index, 1)
    .map(({ name }) => name)
  if (omitted.length > 0) process.stderr.write(`note: without --machine, ${command} omits ${omitted.join(", ")}\n`)
  else if (others.length > 0) process.stderr.write(`note: ${command} omits ${others.join(", ")}: ${BY_PORT}\n`)
}

function requesters(nodes: readonly MachineNode[], isTogether: boolean): (node: MachineNode) => Requester {
  let responses: ReturnType<Requester>[] | undefined
  return (node) => async (verb, parameters) => {
    if (!isTogether) return askNode(node.target, verb, parameters)
    responses ??= nodes.map(({ target }) => askNode(target, verb, parameters))
    await Promise.allSettled(responses)
    return responses[nodes.indexOf(node)] as ReturnType<Requester>
  }
}
