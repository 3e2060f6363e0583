// `nodetool --machine`: runs a command on every node of a machine. A failure on one node does not stop the others, but
// the command succeeds only if it has succeeded on all, and has reached every member that the cluster has there.
import { type Requester, type Target, askNode, run } from "../../node/admin/admin-client.ts"
import { type MachineNode, machineNodes, machineReportOf } from "../client/machine-nodes.ts"
import { type Format, type Session, formatted } from "./report.ts"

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
  if (report === null) throw new Error("--machine requires the node to be upgraded: name each node with -p")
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
    if (command.format === undefined && nodes.length > 1) process.stdout.write(`== ${node.name}\n`)
    process.exitCode = 0
    await run(async () => {
      if (probe.status === "rejected") throw probe.reason
      await command.run({
        ask: requesterOf(node),
        all: live.map(requesterOf),
        startedAtMs,
        collect: (result) => (results[node.adminPort] = result),
      })
    })
    if (process.exitCode !== 0) failed.push(node.name)
    exitCode = Math.max(exitCode, process.exitCode)
  }
  if (command.format !== undefined) process.stdout.write(await formatted(results, command.format))
  if (failed.length > 0) process.stderr.write(`error: ${command.name} failed on ${failed.join(", ")}\n`)
  process.exitCode = exitCode
  const reached = probes.map((probe) => probe.status === "fulfilled" && probe.value?.endpoint)
  const missed = report.members.filter((endpoint) => !reached.includes(endpoint))
  if (missed.length > 0) throw new Error(`These members of the machine were not reached: ${missed.join(", ")}`)
}

/** Names the nodes that a command without --machine leaves out. The command itself reports a failure to connect. */
export async function noteOmittedNodes(target: Target, command: string): Promise<void> {
  const report = await machineReportOf(target).catch(() => null)
  if (report === null || report.adminPorts.length === 1) return
  const omitted = machineNodes(target, report)
    .toSpliced(report.index, 1)
    .map(({ name }) => name)
  process.stderr.write(`note: without --machine, ${command} omits ${omitted.join(", ")}\n`)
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
