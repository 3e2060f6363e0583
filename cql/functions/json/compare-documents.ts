// The order and the containment of jsonb values.
import { Buffer } from "../../../runtime/pure.ts"
import { sqlError } from "../sql/errors.ts"
import type { Json } from "./document.ts"
import { spendSteps } from "./row-work.ts"

const KIND_ORDER: readonly Json["kind"][] = ["null", "string", "number", "boolean", "array", "object"]
/** Containment tests each pair of containers in two arrays, so its time is quadratic. */
const MAX_CONTAINMENT_STEPS = 5_000_000

/**
 * Returns bytes that sort as the value does: by kind, then by the number of parts, and then by the parts. They are equal
 * for equal values, such as 1.0 and 1.
 */
export function documentOrderKey(json: Json): Buffer {
  // PostgreSQL sorts an empty array before all scalars, but only at the top level.
  return json.kind === "array" && json.items.length === 0 ? Buffer.of(0) : Buffer.from(orderKey(json))
}

/** Computes `whole @> part`. */
export function containsDocument(whole: Json, part: Json): boolean {
  let steps = 0
  const contains = (outer: Json | undefined, inner: Json): boolean => {
    if (outer === undefined) return false
    const cost = 1 + sizeOf(outer) + sizeOf(inner)
    spendSteps(cost)
    steps += cost
    if (steps > MAX_CONTAINMENT_STEPS)
      throw sqlError("program_limit_exceeded", "the JSON arrays are too long for a test of containment")
    if (outer.kind === "object" && inner.kind === "object") {
      const members = new Map(outer.entries)
      return inner.entries.every(([key, value]) => contains(members.get(key), value))
    }
    if (outer.kind !== "array" || inner.kind !== "array")
      return outer.kind === inner.kind && orderKey(outer) === orderKey(inner)
    const scalars = new Set(outer.items.filter((item) => "text" in item).map(orderKey))
    return inner.items.every((item) =>
      "text" in item ? scalars.has(orderKey(item)) : outer.items.some((each) => contains(each, item)),
    )
  }
  return contains(whole, whole.kind === "array" && "text" in part ? { kind: "array", items: [part] } : part)
}

function sizeOf(json: Json): number {
  return json.kind === "array"
    ? json.items.length
    : json.kind === "object"
      ? json.entries.length
      : json.text.length >> 4
}

/** No key is a prefix of another. */
function orderKey(json: Json): string {
  spendSteps(4 + ("text" in json ? json.text.length >> 6 : 0))
  const rank = KIND_ORDER.indexOf(json.kind)
  if (json.kind === "array") return rank + countKey(json.items.length) + json.items.map(orderKey).join("")
  if (json.kind !== "object") return rank + (json.kind === "number" ? numberKey : stringKey)(json.text)
  return (
    rank + countKey(json.entries.length) + json.entries.map(([key, value]) => stringKey(key) + orderKey(value)).join("")
  )
}

function countKey(count: number): string {
  return String(count).padStart(7, "0")
}

function stringKey(text: string): string {
  return `${text.replaceAll("\0", "\0\u0001")}\0\0`
}

function numberKey(text: string): string {
  const [whole = "", fraction = ""] = text.replace("-", "").split(".")
  const digits = countKey(whole.length) + whole + fraction.replace(/(?<!0)0+$/, "")
  return text.startsWith("-") ? `-${digits.replaceAll(/\d/g, (digit) => String(9 - Number(digit)))}~` : `=${digits} `
}
