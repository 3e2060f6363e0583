// What the control server does to faults: list, add and heal.
import type { ListedFault } from "../../../node/faults/cluster-faults.ts"
import { FaultWordsError } from "../../../node/faults/fault-parser.ts"
import type { LocalCluster } from "../../../node/local/local-cluster.ts"
import type { FaultReport } from "../cluster-watch.ts"
import { reportNode } from "./node-actions.ts"

export function argumentList(body: unknown): readonly string[] {
  if (Array.isArray(body) && body.every((arg) => typeof arg === "string")) return body
  throw new FaultWordsError("expected a list of arguments")
}

export function addedText({ number, words, fault, file }: ListedFault): string {
  if (fault.kind !== "file") return `fault ${number}: ${words}`
  return `${fault.node}: ${fault.damage === "lose" ? "deleted" : "flipped a bit in"} ${file}`
}

export async function heal({ faults, nodes }: LocalCluster, args: readonly string[]): Promise<string> {
  const numbers = args.map(Number)
  const missing = numbers.find((number) => !faults.list.some((each) => each.number === number))
  if (missing !== undefined)
    throw new FaultWordsError(`there is no fault ${args[numbers.indexOf(missing)]}; \`fault list\` shows them`)
  const count = await faults.heal(numbers)
  const failed = (await Promise.all(nodes.map(reportNode)))
    .filter(({ stoppedBy }) => stoppedBy !== null)
    .map(({ name }) => name)
  if (failed.length > 0)
    return `healed, but a node whose disk has failed serves again only after \`cluster restart ${failed.join(" ")}\``
  if (count === 0) return "there were no active faults"
  return numbers.length === 0 ? "all faults are healed" : `fault ${numbers.join(", ")} is healed`
}

export function faultsOf({ faults, nodes }: LocalCluster): readonly FaultReport[] {
  const paused = nodes.filter(({ isPaused }) => isPaused).map(({ name }) => ({ number: null, words: `pause ${name}` }))
  return [...faults.list.map(({ number, words: description }) => ({ number, words: description })), ...paused]
}
