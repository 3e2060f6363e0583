// Answers a recording's queries from merged SSTables, without a cluster and at a given time, so that no TTL runs out.
import type { FileTree } from "../../cli/sstables/files/file-tree.ts"
import { type Partition, mergeSSTables } from "../../cli/sstables/merge/merge-sstables.ts"
import { type Plan, type PlanOptions, planImport } from "../../cli/sstables/plan.ts"
import { assembleCollection, fieldIndex, sortByPath } from "../../cql/expressions/select-collections.ts"
import { SchemaSandbox } from "../../cql/schema/testing-schema.ts"
import { countBytes, isCounterColumn, sumOfShards } from "../../data/rows/counters.ts"
import { type CqlType, isMultiCell } from "../../data/types/cql-type.ts"
import { DEFAULT_DIALECT } from "../../data/schema/dialect.ts"
import { partitionKeyValues } from "../../data/ring/partition-key.ts"
import { isLive, isLiveCell } from "../../data/rows/reconcile.ts"
import { MISSING_VALUE, decodeClustering, encodeClustering } from "../../data/rows/row-format.ts"
import type { Cell, Row } from "../../data/rows/row.ts"
import type { ColumnSchema, Schema, TableSchema } from "../../data/schema/schema.ts"
import { toBigInt } from "../../data/support/timestamp.ts"
import { nativeType } from "../../data/types/type-name.ts"
import { type Answers, KEYSPACE } from "./answers.ts"

export function planOf(tree: FileTree, options: PlanOptions = {}): Plan {
  const dataCenters = new Map([["datacenter1", 1]])
  return planImport(tree, options, { dataCenters, factor: undefined, dialect: DEFAULT_DIALECT })
}

/** Runs every statement twice, as a resumed import does. */
export function schemaOf({ elements }: Plan, keyspace = KEYSPACE): Schema {
  const sandbox = new SchemaSandbox()
  sandbox.keyspace = keyspace
  sandbox.functions = { ...sandbox.functions, hasColumnMasks: true }
  for (const { text } of [...elements, ...elements]) sandbox.run(text)
  return sandbox.schema
}

/** Leaves out the queries that need a view or an index. */
export function tableAnswers(answers: Answers): Answers {
  return Object.fromEntries(Object.entries(answers).filter(([query]) => !/ WHERE |by_city/.test(query)))
}

export function offlineAnswers(
  plan: Plan,
  queries: readonly string[],
  nowSeconds: number,
  keyspace = KEYSPACE,
): Answers {
  const schema = schemaOf(plan, keyspace)
  const answers: Answers = {}
  for (const query of queries) {
    const [, selection = "", , name = ""] = query.split(" ")
    const table = schema.table(keyspace, name) as TableSchema
    const selectors = selection === "*" ? table.columns.map((column) => column.name) : selection.split(",")
    const { sstables = [], drops = new Map() } = plan.tables.find((each) => each.table === name) ?? {}
    const partitions = mergeSSTables(sstables, table, drops, null)
    answers[query] = Array.from(partitions, (partition) => rowsOf(table, partition, selectors, nowSeconds)).flat()
  }
  return answers
}

function rowsOf(
  table: TableSchema,
  { key, items }: Partition,
  selectors: readonly string[],
  nowSeconds: number,
): Answers[string] {
  const live = [...items].filter((item): item is Row => item !== null && "cells" in item && isLive(item, nowSeconds))
  const shared = live.length > 1 && live[0]?.isStatic === true ? (live.shift() as Row).cells : []
  return live.map((row) =>
    selectors.map((selector) => {
      const [name = "", call] = selector.replace(")", "").split("(").reverse()
      const column = table.columnByName.get(name) as ColumnSchema
      const keys = column.kind === "clustering" ? decodeClustering(row.clustering) : partitionKeyValues(table, key)
      const cells = [...shared, ...row.cells].filter(
        (cell) => cell.column === column.id && isLiveCell(cell, nowSeconds),
      )
      const [first] = cells
      if (first === undefined) return keys[column.position]?.toString("hex") ?? null
      if (call === "ttl") return first.expiresAt || null
      if (call === "writetime") return writeTimes(column.type, cells)
      if (isCounterColumn(column)) return sumOfShards(cells).toString("hex")
      return (isMultiCell(column.type) ? assembleCollection(column.type, cells) : (first.value as Buffer)).toString(
        "hex",
      )
    }),
  )
}

function writeTimes(type: CqlType, cells: readonly Cell[]): string {
  const time = (cell?: Cell): Buffer =>
    cell === undefined ? MISSING_VALUE : countBytes(toBigInt(cell.timestampHigh, cell.timestampLow))
  if (!isMultiCell(type)) return time(cells[0]).toString("hex")
  const pathType = type.kind === "map" ? type.key : type.kind === "set" ? type.element : nativeType("timeuuid")
  const ordered =
    type.kind === "udt"
      ? type.fields.map((_, at) => cells.find((cell) => fieldIndex(cell) === at))
      : sortByPath(pathType, cells)
  return ordered.length.toString(16).padStart(8, "0") + encodeClustering(ordered.map(time)).toString("hex")
}
