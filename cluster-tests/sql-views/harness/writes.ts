// Random writes to the base tables.
import type { Random } from "../../../runtime/random.ts"
import { SimulatedRandom } from "../../../runtime/simulated/simulated-random.ts"
import { oneIn, pick, shuffled } from "../../../simulation/operator/draws.ts"
import { type BaseColumn, INTS, TABLES, type Table, WORDS, columnsOf, namesOf } from "./tables.ts"

export interface WriteOptions {
  readonly nowMicros: number
  /** Explicit timestamps are multiples of this, so that writes which are this close in time tie. */
  readonly tieMicros: number
  readonly ttlsSeconds: readonly number[]
}

export function randomWrite(random: Random, tables: readonly Table[], options: WriteOptions): string {
  // A table with a clustering column has more rows, and gets more of the writes.
  const weighted = tables.flatMap((table) => table.key.map(() => table))
  const draw = (): string => statement(random, pick(random, weighted), options)
  if (!oneIn(random, 8)) return draw()
  return `BEGIN ${pick(random, ["", "UNLOGGED "])}BATCH ${draw()}; ${draw()}; ${draw()}; APPLY BATCH`
}

/** Inserts a row at every key of the tables, with a few nulls. The result is the same for the same `round`. */
export function exampleWrites(round = 0, tables = TABLES): string[] {
  return tables.flatMap((table) => {
    const random = new SimulatedRandom(`${table.name} ${round}`)
    const [partition, clustering] = table.key
    const keys = partition!.values.flatMap((first) => clustering?.values.map((next) => `${first}, ${next}`) ?? first)
    return keys.map((key) => {
      const values = table.regulars.map((column) => valueOrNull(random, column))
      return `INSERT INTO ${table.name} (${namesOf(columnsOf(table))}) VALUES (${key}, ${values.join(", ")})`
    })
  })
}

function statement(random: Random, table: Table, { nowMicros, tieMicros, ttlsSeconds }: WriteOptions): string {
  const tie = Math.floor(nowMicros / tieMicros) + pick(random, [-5, -1, 0, 0, 1, 1, 1, 3])
  const timestamp = oneIn(random, 2) ? [`TIMESTAMP ${tie * tieMicros}`] : []
  const ttl = oneIn(random, 4) ? [`TTL ${pick(random, ttlsSeconds)}`] : []
  const key = table.key.map(({ values }) => pick(random, values))
  const equalities = table.key.map(({ name }, at) => `${name} = ${key[at]}`)
  const row = equalities.join(" AND ")
  const some = shuffled(random, table.regulars).slice(0, 1 + random.below(3))
  const from = `FROM ${table.name}${using(timestamp)} WHERE`
  const kind = random.below(40)
  if (kind < 14) {
    const columns = oneIn(random, 4) ? some.slice(1) : table.regulars
    const values = [...key, ...columns.map((column) => valueOrNull(random, column))].join(", ")
    const names = namesOf([...table.key, ...columns])
    return `INSERT INTO ${table.name} (${names}) VALUES (${values})${using([...timestamp, ...ttl])}`
  }
  if (kind < 31) {
    const assignments = some.map((column) => assignment(random, column)).join(", ")
    return `UPDATE ${table.name}${using([...timestamp, ...ttl])} SET ${assignments} WHERE ${row}`
  }
  if (kind < 35) {
    const cells = some.map(({ name, type }) =>
      type.startsWith("map") && oneIn(random, 2) ? `${name}[${pick(random, WORDS)}]` : name,
    )
    return `DELETE ${cells.join(", ")} ${from} ${row}`
  }
  if (kind < 38) return `DELETE ${from} ${row}`
  if (kind < 39 || key.length === 1) return `DELETE ${from} ${equalities[0]}`
  return `DELETE ${from} ${equalities[0]} AND ${table.key[1]!.name} ${pick(random, ["<", "<=", ">", ">="])} ${key[1]}`
}

function using(parts: readonly string[]): string {
  return parts.length === 0 ? "" : ` USING ${parts.join(" AND ")}`
}

function valueOrNull(random: Random, { values }: BaseColumn): string {
  return oneIn(random, 8) ? "null" : pick(random, values)
}

function assignment(random: Random, column: BaseColumn): string {
  const { name, type, values } = column
  const [value, word] = [pick(random, values), pick(random, WORDS)]
  const replace = `${name} = ${valueOrNull(random, column)}`
  const add = `${name} = ${name} + ${value}`
  const remove = `${name} = ${name} - ${type.startsWith("list") ? value : `{${word}}`}`
  if (type.startsWith("set")) return pick(random, [replace, add, add, remove])
  if (type.startsWith("list")) return pick(random, [replace, add, remove, `${name} = ${value} + ${name}`])
  if (type.startsWith("map")) return pick(random, [replace, add, remove, `${name}[${word}] = ${pick(random, INTS)}`])
  return replace
}
