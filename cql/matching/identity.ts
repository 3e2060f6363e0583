// Decides whether two resolved expressions or queries are the same.
import { md5 } from "../../runtime/pure.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { MIRRORED, isComparison, withoutParentheses } from "../language/conditions.ts"
import { WORK, spendWork } from "../language/work-budget.ts"

/** Longer identities are hashed, so that those of all nodes of a tree take linear space. */
const MAX_LENGTH = 256
const UNORDERED_FIELDS = new Set(["where", "on", "having", "groupBy", "partitionBy"])

const identities = new WeakMap<object, string>()

/** Ignores parentheses, the order of conditions and of group terms, and the direction of comparisons. */
export function identityOf(part: unknown): string {
  spendWork(WORK.visit)
  if (typeof part !== "object" || part === null) return JSON.stringify(part ?? null)
  const known = identities.get(part)
  if (known !== undefined) return known
  const text = Array.isArray(part) ? `[${part.map(identityOf).join()}]` : textOf(withoutParentheses(part as Selectable))
  const identity = text.length > MAX_LENGTH ? md5(text).toString("hex") : text
  identities.set(part, identity)
  return identity
}

export function isAmong(node: Selectable, others: readonly Selectable[]): boolean {
  const identity = identityOf(node)
  return others.some((other) => identityOf(other) === identity)
}

export function without(nodes: readonly Selectable[], others: readonly Selectable[]): Selectable[] {
  const excluded = new Set(others.map(identityOf))
  return nodes.filter((node) => !excluded.has(identityOf(node)))
}

export function identityOfSet(nodes: readonly unknown[]): string {
  return `[${[...new Set(nodes.map(identityOf))].sort().join()}]`
}

function textOf(node: Selectable): string {
  if (node.kind === "sql" && isComparison(node.operator)) {
    const [left, right] = node.operands.map(identityOf) as [string, string]
    return left < right ? `(${left}${node.operator}${right})` : `(${right}${MIRRORED[node.operator]}${left})`
  }
  const fields: string[] = []
  for (const [field, value] of Object.entries(node))
    if (field !== "isNamed")
      fields.push(`${field}:${UNORDERED_FIELDS.has(field) ? identityOfSet(value) : identityOf(value)}`)
  return `{${fields.sort().join()}}`
}
