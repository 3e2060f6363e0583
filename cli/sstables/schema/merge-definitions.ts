// Combines what several sources say about the schema. Each function takes them with the most reliable first.
import { displayName } from "../../import/cql-text.ts"
import type { Drops } from "../format/columns.ts"
import { type Definition, type Definitions, type SchemaTarget, keyspaceDefinition } from "./definitions.ts"

const KIND_ORDER: readonly Definition["kind"][] = [
  "keyspace",
  "type",
  "function",
  "aggregate",
  "table",
  "index",
  "view",
]
const DEFAULT_REPLICATION = { class: "NetworkTopologyStrategy" }

/** Returns one definition of each element, in the order of their kinds. */
export function elementsOf(sources: readonly Definitions[], target: SchemaTarget): Definition[] {
  // Within one script, the last definition counts.
  const defined = sources
    .flatMap(({ elements }) => [...new Map(elements.map((each) => [identity(each), each])).values()])
    .filter(({ keyspace }) => target.wants(keyspace))
  const defaults = [...new Set(defined.map(({ keyspace }) => keyspace))].map((name): Definition => {
    const definition = keyspaceDefinition(name, DEFAULT_REPLICATION, true, target)
    return { ...definition, notes: [`the schema lacks its replication, so it was created as ${definition.text}`] }
  })
  const unique = new Map<string, Definition>()
  for (const element of [...defined, ...defaults])
    if (!unique.has(identity(element))) unique.set(identity(element), element)
  // The snapshots of older 3.11 releases describe a view as a table.
  for (const { kind, name } of defined) if (kind === "view") unique.delete(`table ${name}`)
  return [...unique.values()].sort((a, b) => KIND_ORDER.indexOf(a.kind) - KIND_ORDER.indexOf(b.kind))
}

/** Functions and aggregates can be overloaded. */
function identity({ kind, name, text }: Definition): string {
  return kind === "function" || kind === "aggregate" ? text : `${kind} ${name}`
}

/** Leaves out what the recorded sources say about another table of the same name. */
export function dropsOf(
  { keyspace, table, id }: Definitions["tables"][number],
  recorded: readonly Definitions[],
  given: Definitions | null,
): Drops {
  const isOther = (each: Definitions["tables"][number]): boolean =>
    each.keyspace === keyspace && each.table === table && id !== null && (each.id ?? id) !== id
  const drops = [...recorded.filter((source) => !source.tables.some(isOther)), given]
    .flatMap((source) => source?.drops ?? [])
    .filter((drop) => drop.table === displayName(keyspace, table))
  return new Map(drops.sort((a, b) => a.micros - b.micros).map(({ column, micros }) => [column, micros]))
}
