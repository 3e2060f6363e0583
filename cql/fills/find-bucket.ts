// Finds the time bucket in the key of a view, by following each key column through the plans to a column of a table.
import type { FillBucket } from "../../data/fill-descriptors.ts"
import { resolveTable } from "../../data/resolve-schema.ts"
import type { Computation, KeyspaceDescriptor, TableDescriptor, ViewDescriptor } from "../../data/schema.ts"
import { shownTable } from "../../data/shown-table.ts"
import { typeName } from "../../data/types/type-name.ts"
import { KEY_FUNCTIONS } from "../functions/key-functions.ts"
import type { Selectable } from "../language/ast-terms.ts"
import { columnNode, columnsIn, expressionCql, parseExpression } from "../terms/expression-tree.ts"
import { Aggregate } from "../views/plan/aggregate.ts"
import { decodeView } from "../views/plan/decode.ts"
import { Join } from "../views/plan/join.ts"
import type { Operator } from "../views/plan/operator.ts"
import { Project } from "../views/plan/project.ts"
import { Scan } from "../views/plan/scan.ts"
import { Unnest } from "../views/plan/unnest.ts"
import { lookupOf, tableWithId } from "../views/stored/dependencies.ts"
import { fillsOfTable } from "./filled-tables.ts"
import { TimeBuckets } from "./time-buckets.ts"

/** The functions that round a time down, each with the index of that argument. */
const ROUNDING: ReadonlyMap<string, number> = new Map([
  ["date_trunc", 1],
  ["date_bin", 1],
  ["floor", 0],
])
const TO_DATE: ReadonlySet<string> = new Set(["date", "to_date", "todate"])
const TO_TIMESTAMP: ReadonlySet<string> = new Set(["timestamp", "timestamptz", "to_timestamp", "totimestamp"])
const TIME_TYPES: ReadonlySet<string> = new Set(["timestamp", "date", "timeuuid"])
const DAY = "date_trunc('day', s0)"

/** A column of a table, and the outermost expression that rounds it, if there is one. */
type Time = Pick<FillBucket, "source" | "column"> & { readonly start?: Computation }

/** Returns the shortest bucket in the key, or null if there is none. */
export function findBucket(keyspace: KeyspaceDescriptor, table: TableDescriptor): FillBucket | null {
  const view = shownTable(resolveTable(table))
  const buckets = [...view.partitionKey, ...view.clustering].flatMap(({ name }, position) => {
    const time = tableTimeOf(keyspace, table, name)
    const lengthSeconds = time?.start && new TimeBuckets(view, time.start).lengthSeconds()
    return time?.start && lengthSeconds ? { ...time, start: time.start, position, lengthSeconds } : []
  })
  return buckets.sort((a, b) => a.lengthSeconds - b.lengthSeconds)[0] ?? null
}

/** Returns null unless the column of the view is a time of a table, which may be rounded. */
export function tableTimeOf(keyspace: KeyspaceDescriptor, view: TableDescriptor, column: string): Time | null {
  return new TimeTracer(keyspace, view).ofView(column)
}

/** Follows columns within the plan of one view. Each method returns null for a value that is not a time of a table. */
class TimeTracer {
  readonly #keyspace: KeyspaceDescriptor
  readonly #table: TableDescriptor

  constructor(keyspace: KeyspaceDescriptor, table: TableDescriptor) {
    this.#keyspace = keyspace
    this.#table = table
  }

  ofView(name: string): Time | null {
    return this.#ofColumn(decodeView(this.#table, lookupOf(this.#keyspace)), name)
  }

  #ofColumn(operator: Operator, name: string): Time | null {
    const input = operator.inputs[0] as Operator
    if (operator instanceof Aggregate || operator instanceof Project) {
      const output = operator.outputs.find((each) => each.name === name)
      return output === undefined ? null : this.#ofExpression(output.node, input)
    }
    if (operator instanceof Join) {
      const { side, column } = operator.named(name)
      return this.#ofColumn(operator.inputs[side] as Scan, column.name)
    }
    if (operator instanceof Scan) return this.#ofTable(tableWithId(this.#keyspace, operator.table.id), name)
    if (operator instanceof Unnest && operator.clause.names.includes(name)) {
      const { hop } = (this.#table.view as ViewDescriptor).unnest ?? {}
      if (hop === undefined || hop.slideMs !== hop.sizeMs || name !== operator.clause.names[0]) return null
      return this.#rounded(this.#ofExpression(operator.clause.argument, input), `floor(s0, ${hop.sizeMs}ms)`)
    }
    return operator.inputs.length === 1 ? this.#ofColumn(input, name) : null
  }

  #ofTable(table: TableDescriptor, name: string): Time | null {
    const view = table.stage === undefined ? table : tableWithId(this.#keyspace, table.stage.source)
    if (view.view !== null) return tableTimeOf(this.#keyspace, view, name)
    const { partitionKey, clustering, columnByName } = resolveTable(table)
    const column = columnByName.get(name)
    if (column === undefined || !TIME_TYPES.has(typeName(column.type))) return null
    const time = { source: table.id, column: column.id }
    const bucket = fillsOfTable(this.#keyspace, table)?.bucket
    if (bucket !== undefined && [...partitionKey, ...clustering][bucket.position] === column)
      return { ...time, start: bucket.start }
    return typeName(column.type) === "date" ? this.#rounded(time, DAY) : time
  }

  #ofExpression(node: Selectable, input: Operator): Time | null {
    if (node.kind === "column") return this.#ofColumn(input, node.name)
    if (node.kind === "cast" && node.type.kind === "native") return this.#ofCall(node.type.name, node.operand, input)
    if (node.kind !== "function") return null
    const { name } = node.name
    if (node.arguments.length === 1) return this.#ofCall(name, node.arguments[0] as Selectable, input)
    const at = ROUNDING.get(name)
    if (at === undefined || node.arguments.some((each, index) => index !== at && columnsIn(each).length > 0))
      return null
    const text = expressionCql({ ...node, arguments: node.arguments.with(at, columnNode("s0")) })
    return this.#rounded(this.#ofExpression(node.arguments[at] as Selectable, input), text)
  }

  #ofCall(name: string, argument: Selectable, input: Operator): Time | null {
    if (TO_DATE.has(name)) return this.#rounded(this.#ofExpression(argument, input), DAY)
    return TO_TIMESTAMP.has(name) || KEY_FUNCTIONS.has(name) ? this.#ofExpression(argument, input) : null
  }

  #rounded(time: Time | null, text: string): Time | null {
    const { semantics, isRevised, zones } = this.#table.view as ViewDescriptor
    const start = {
      text: expressionCql(parseExpression(text)),
      sources: [0],
      ...(semantics && { semantics }),
      ...(isRevised && { isRevised }),
      ...(zones && { zones }),
    }
    return time && { ...time, start }
  }
}
