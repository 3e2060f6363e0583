// Validates the input of the routes under /v1/. Unknown fields are rejected, so that a misspelled one is not ignored.
import { splitArgs } from "../../../node/faults/fault-parser.ts"
import { ControlError } from "./route.ts"

export function faultArgs(body: unknown): readonly string[] {
  const { command } = fieldsOf(body, ["command"])
  if (isListOf(command, (arg) => typeof arg === "string")) return command as string[]
  if (typeof command !== "string")
    throw new ControlError(400, 'command must be a string, such as "partition node1", or a list of strings')
  if (command.split('"').length % 2 === 0) throw new ControlError(400, "command has an unclosed double quote")
  return splitArgs(command)
}

/** Returns null if the body selects nothing in particular, which means everything. */
export function healSelection(
  dataCenters: readonly string[],
  body: unknown = {},
): { faults: readonly number[]; nodes: readonly string[] } | null {
  const fields = fieldsOf(body, ["faults", "nodes"])
  if (Object.keys(fields).length === 0) return null
  const { faults = [], nodes = [] } = fields
  if (!isListOf(faults, Number.isInteger)) throw new ControlError(400, "faults must be a list of fault ids")
  if (!isListOf(nodes, (name) => typeof name === "string" && (/^node\d+$/.test(name) || dataCenters.includes(name))))
    throw new ControlError(
      400,
      `nodes must be a list of names such as "node2", or of the data centres ${dataCenters.join(", ")}`,
    )
  return { faults: faults as number[], nodes: nodes as string[] }
}

export async function snapshotName(body: unknown): Promise<string> {
  const { name } = fieldsOf(body, ["name"])
  if (typeof name !== "string") throw new ControlError(400, "name must be a string")
  const { checkSnapshotName } = await import("../cluster-copies.ts")
  try {
    checkSnapshotName(name)
  } catch (error) {
    throw new ControlError(400, (error as Error).message)
  }
  return name
}

export function wholeNumber(name: string, text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new ControlError(400, `${name} must be a whole number, not "${text}"`)
  return Number(text)
}

export function expectNoFields(body: unknown = {}): void {
  fieldsOf(body, [])
}

function fieldsOf(body: unknown, known: readonly string[]): Record<string, unknown> {
  const advice = known.length === 0 ? "this route has no fields" : `known fields: ${known.join(", ")}`
  if (typeof body !== "object" || body === null || Array.isArray(body))
    throw new ControlError(400, `the body must be a JSON object; ${advice}`)
  const unknown = Object.keys(body).find((name) => !known.includes(name))
  if (unknown !== undefined) throw new ControlError(400, `unknown field "${unknown}"; ${advice}`)
  return body as Record<string, unknown>
}

function isListOf(value: unknown, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(value) && value.every(isItem)
}
