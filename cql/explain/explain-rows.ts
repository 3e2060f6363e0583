// The result columns of EXPLAIN, and helpers for the text of its rows.
import { nativeType, quoteIdentifier } from "../../data/types/type-name.ts"
import type { ResultMetadata } from "../metadata.ts"
import type { ExplainRow } from "../plan.ts"
import { resultMetadata } from "../terms/result-metadata.ts"

interface Named {
  readonly keyspace: string
  readonly name: string
}

export const EXPLAIN_METADATA: ResultMetadata = resultMetadata(
  ["item", "target", "detail"].map((name) => ({
    keyspace: "system",
    table: "explain",
    name,
    type: nativeType("text"),
  })),
)

export function explainRow(item: ExplainRow["item"], target: Named | null, detail: string): ExplainRow {
  return { item, target: target === null ? "" : qualifiedName(target), detail }
}

export function qualifiedName({ keyspace, name }: Named): string {
  return `${quoteIdentifier(keyspace)}.${quoteIdentifier(name)}`
}

export function columnList(columns: readonly { readonly name: string }[]): string {
  return columns.map(({ name }) => quoteIdentifier(name)).join(", ")
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`
}
