// The `belvedere fault` command: injects faults into a local cluster that is running in another terminal, and heals
// them. The fault syntax is defined in node/faults/fault-parser.ts.
import { maxOf } from "../../data/support/arrays.ts"
import {
  UsageError,
  sendControlRequest,
  extractDataOption,
  listNodes,
  runAction,
  postCommand,
} from "./cluster-command.ts"
import { FAULT_USAGE } from "../../node/faults/fault-parser.ts"

/** The schema "Fault" of the control API. */
interface Fault {
  readonly id: number
  readonly command: string
  readonly done?: string
}

export const OTHER_USAGE: readonly (readonly [string, string])[] = [
  ["pause node2", "suspend the process, like a long garbage collection pause; its sockets stay open"],
  ["resume node2", "resume a paused process"],
  ["kill node2", "kill the process immediately; `cluster start node2` starts it again"],
  ["list", "list the active faults with their numbers"],
  ["heal", "clear all faults and resume paused nodes; `heal 3` clears only fault 3"],
]

/** Runs the command with the arguments that follow `fault`, and sets the exit code. */
export async function runFaultCommand(given: readonly string[]): Promise<void> {
  await runAction(async () => {
    const { data, args } = extractDataOption(given)
    const [verb, ...rest] = args
    if (verb === undefined || args.includes("--help") || args.includes("-h")) return void process.stdout.write(usage())
    if (verb === "list" && rest.length > 0) throw new UsageError(`unexpected arguments: ${rest.join(" ")}`)
    if (verb === "list") return showFaults(data)
    if (verb === "pause" || verb === "resume" || verb === "kill") {
      if (rest.length === 0) throw new UsageError(`expected a node, as in \`fault ${verb} node2\``)
      // Try every node, even if the command fails for one of them.
      await Promise.all(
        rest.map((name) => runAction(() => postCommand(data, `/v1/nodes/${encodeURIComponent(name)}/${verb}`))),
      )
      return
    }
    await (verb === "heal" ? postCommand(data, "/heal", rest) : addFault(data, args))
  })
}

async function addFault(data: string, args: readonly string[]): Promise<void> {
  const { id, command, done } = (await sendControlRequest(data, "POST", "/v1/faults", {
    command: args,
  })) as unknown as Fault
  process.stdout.write(`${done ?? `fault ${id}: ${command}`}\n`)
}

async function showFaults(data: string): Promise<void> {
  const faults = (await sendControlRequest(data, "GET", "/v1/faults"))["faults"] as readonly Fault[]
  const paused = (await listNodes(data)).filter(({ isPaused }) => isPaused)
  const lines = [
    ...faults.map(({ id, command }) => `${id}  ${command}`),
    ...paused.map(({ name }) => `-  pause ${name}`),
  ]
  process.stdout.write(`${lines.length === 0 ? "no active faults" : lines.join("\n")}\n`)
}

function usage(): string {
  const lines = [...FAULT_USAGE, ...OTHER_USAGE]
  const width = maxOf(lines.map(([syntax]) => syntax.length))
  return [
    "Usage: belvedere fault <args...> [--data <directory>]",
    "",
    "Injects faults into a local cluster that is running in another terminal. node1 has the first address.",
    "",
    ...lines.map(([syntax, what]) => `  ${syntax.padEnd(width)}  ${what}`),
    "",
  ].join("\n")
}
