// The `belvedere fault` command: injects faults into a local cluster that is running in another terminal, and heals
// them. The fault syntax is defined in node/faults/fault-words.ts.
import { maxOf } from "../../data/arrays.ts"
import { UsageError, ask, dataOf, run, tell } from "./cluster-command.ts"
import { FAULT_USAGE } from "../../node/faults/fault-words.ts"
import type { FaultReport } from "./cluster-watch.ts"

const OTHERS: readonly (readonly [string, string])[] = [
  ["pause node2", "stop the process where it is, as a long garbage collection does; its sockets stay open"],
  ["resume node2", "let it go on"],
  ["kill node2", "end the process at once; `cluster start node2` starts it again"],
  ["list", "show what is broken, with numbers"],
  ["heal", "end everything, paused nodes included; `heal 3`: only number 3"],
]

/** Runs the command with the arguments that follow `fault`, and sets the exit code. */
export async function runFaultCommand(given: readonly string[]): Promise<void> {
  await run(async () => {
    const { data, words } = dataOf(given)
    const [verb, ...rest] = words
    if (verb === undefined || words.includes("--help") || words.includes("-h"))
      return void process.stdout.write(usage())
    if (verb === "list" && rest.length > 0) throw new UsageError(`not understood: ${rest.join(" ")}`)
    if (verb === "list") return showFaults(data)
    if (verb === "pause" || verb === "resume" || verb === "kill") {
      if (rest.length === 0) throw new UsageError(`expected a node, as in \`fault ${verb} node2\``)
      // Try every node, even if the command fails for one of them.
      await Promise.all(rest.map((name) => run(() => tell(data, `/nodes/${encodeURIComponent(name)}/${verb}`))))
      return
    }
    await tell(data, "/faults", words)
  })
}

async function showFaults(data: string): Promise<void> {
  const { faults } = (await ask(data, "GET", "/faults")) as unknown as { faults: readonly FaultReport[] }
  if (faults.length === 0) process.stdout.write("nothing is broken\n")
  for (const { number, words } of faults) process.stdout.write(`${number === null ? "-" : number}  ${words}\n`)
}

function usage(): string {
  const lines = [...FAULT_USAGE, ...OTHERS]
  const width = maxOf(lines.map(([words]) => words.length))
  return [
    "Usage: belvedere fault <words...> [--data <directory>]",
    "",
    "Breaks a local cluster that runs in another terminal. node1 is the first address.",
    "",
    ...lines.map(([words, what]) => `  ${words.padEnd(width)}  ${what}`),
    "",
  ].join("\n")
}
