// The bind variables of one statement, and what else is noted of it while its terms are compiled; and the values that arrive.
import { Buffer } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"
import type { BindMarker } from "../language/ast-terms.ts"
import type { ColumnSpecification } from "../metadata.ts"
import type { BoundValues } from "../request.ts"
import type { TableSchema } from "../../data/schema.ts"

export class BindVariables {
  readonly #specifications: ColumnSpecification[] = []
  /** What each marker stands for, also when the client gave it another name. */
  readonly #targets: ColumnSpecification[] = []
  /** A constant of the statement is the time at which it was compiled: the timestamp 'now'. */
  hasMoment = false
  readonly userFunctions: { readonly keyspace: string; readonly name: string }[] = []

  /** Notes that the marker stands for `receiver`; returns its index in the bound values. */
  add(marker: BindMarker, receiver: ColumnSpecification): number {
    this.#targets[marker.index] = receiver
    this.#specifications[marker.index] = marker.name === null ? receiver : { ...receiver, name: marker.name }
    return marker.index
  }

  /** Notes that the statement may call functions of this name. */
  addUserFunction(keyspace: string, name: string): void {
    if (!this.userFunctions.some((known) => known.keyspace === keyspace && known.name === name))
      this.userFunctions.push({ keyspace, name })
  }

  /** By marker index. */
  specifications(): readonly ColumnSpecification[] {
    return this.#specifications
  }

  /** For each partition key column the index of a marker that is compared with it or inserted into it; empty when one has none. */
  partitionKeyIndexes(table: TableSchema): readonly number[] {
    const indexes: number[] = []
    const lastByName = new Map<string, number>()
    this.#targets.forEach((target, index) => {
      if (target.table === table.name && target.keyspace === table.keyspace) lastByName.set(target.name, index)
    })
    for (const column of table.partitionKey) {
      const index = lastByName.get(column.name) ?? -1
      if (index < 0) return []
      indexes.push(index)
    }
    return indexes
  }
}

export const NO_VALUES: BoundValues = {
  buffer: Buffer.alloc(0),
  count: 0,
  offsets: new Int32Array(0),
  lengths: new Int32Array(0),
  names: null,
}

/**
 * The values in the order of the statement's markers, one for each: as they came, or looked up by name.
 * Throws InvalidRequestError when their number does not fit or a name is missing.
 */
export function orderValues(values: BoundValues, variables: readonly ColumnSpecification[]): BoundValues {
  if (values.names === null) {
    if (values.count === variables.length) return values
    throw new InvalidRequestError("Invalid amount of bind variables")
  }
  return orderByName(values, values.names, variables)
}

function orderByName(
  values: BoundValues,
  names: readonly string[],
  variables: readonly ColumnSpecification[],
): BoundValues {
  const offsets = new Int32Array(variables.length)
  const lengths = new Int32Array(variables.length)
  // The first of equal names counts.
  const places = new Map(names.map((name, place) => [name, place] as const).toReversed())
  variables.forEach((variable, index) => {
    const from = places.get(variable.name) ?? -1
    if (from < 0) throw new InvalidRequestError("Invalid amount of bind variables")
    offsets[index] = values.offsets[from] as number
    lengths[index] = values.lengths[from] as number
  })
  return new OrderedValues(values, offsets, lengths)
}

/** The values of a request in the order of the markers. What is drawn for one is drawn for the other. */
class OrderedValues implements BoundValues {
  readonly buffer: Buffer
  readonly count: number
  readonly offsets: Int32Array
  readonly lengths: Int32Array
  readonly names = null
  readonly #named: BoundValues

  constructor(named: BoundValues, offsets: Int32Array, lengths: Int32Array) {
    this.buffer = named.buffer
    this.count = offsets.length
    this.offsets = offsets
    this.lengths = lengths
    this.#named = named
  }
  get drawn(): Map<object, Buffer | null> | null {
    return this.#named.drawn ?? null
  }
  set drawn(drawn: Map<object, Buffer | null> | null) {
    this.#named.drawn = drawn
  }
}

/**
 * What `draw` gives, once for each execution: the key of a conditional update is routed by, read, compared and written, and must
 * be one key. `call`: what it is drawn for, the same object each time.
 */
export function drawnOnce(values: BoundValues, call: object, draw: () => Buffer | null): Buffer | null {
  // Schema statements have no execution to keep it for.
  if (values === NO_VALUES) return draw()
  const drawn = (values.drawn ??= new Map<object, Buffer | null>())
  let value = drawn.get(call)
  if (value === undefined) {
    value = draw()
    drawn.set(call, value)
  }
  return value
}
