// Runs small applications against a map of rows, on a simulated clock, and analyzes the records that a node would write.
// cluster-tests/chaos/findings.processes.test.ts checks the rules against real nodes.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { REQUEST_FILE, type RecordedCell, type RequestRecord } from "../../../node/recording/request-record.ts"
import { SimulatedRandom } from "../../../runtime/simulated/simulated-random.ts"
import { type Analysis, analyze } from "../findings/analyze.ts"

export type Value = string | number
export type Row = Readonly<Record<string, Value>>
/** A thread yields the microseconds for which it waits. */
export type Thread<T = unknown> = Generator<number, T>
export type Operation = (cluster: ModelCluster, n: number, thread: number) => Thread

export interface Result {
  readonly response: string
  readonly hasFailed: boolean
  readonly row: Row
}

interface Statement {
  readonly verb: "SELECT" | "UPDATE" | "ADD" | "APPEND" | "DELETE"
  readonly table: string
  readonly key: Value
  readonly set?: Row
  /** An empty condition means IF NOT EXISTS. */
  readonly condition?: Row | undefined
  /** The client's timestamp, which drivers keep when they retry. */
  readonly timestamp?: number | undefined
}

const START_MS = 1_700_000_000_000

export class ModelCluster {
  readonly random: SimulatedRandom
  readonly #isLiteral: boolean
  readonly #rows = new Map<string, Map<string, RecordedCell>>()
  readonly #records: RequestRecord[] = []
  #nowMicros = 0

  /** With an odd seed, values are sent as literals. */
  constructor(seed: number) {
    this.random = new SimulatedRandom(seed)
    this.#isLiteral = seed % 2 === 1
  }

  get nowMs(): number {
    return START_MS + Math.floor(this.#nowMicros / 1000)
  }
  newId(): string {
    return Array.from({ length: 32 }, () => this.random.below(16).toString(16)).join("")
  }
  read(table: string, key: Value): Thread<Result> {
    return this.#send({ verb: "SELECT", table, key })
  }
  write(table: string, key: Value, set: Row, condition?: Row): Thread<Result> {
    return this.#send({ verb: "UPDATE", table, key, set, condition })
  }
  /** Appends `set.v` to a list, and assigns the other columns. */
  append(table: string, key: Value, set: Row): Thread<Result> {
    return this.#send({ verb: "APPEND", table, key, set })
  }
  increment(key: Value, timestamp?: number): Thread<Result> {
    return this.#send({ verb: "ADD", table: "counts", key, set: { n: 1 }, timestamp })
  }
  delete(table: string, key: Value): Thread<Result> {
    return this.#send({ verb: "DELETE", table, key })
  }

  async run(operation: Operation, threadCount: number, operations: number): Promise<Analysis> {
    let next = 0
    function* loop(cluster: ModelCluster, thread: number): Thread<void> {
      while (next < operations) {
        yield* operation(cluster, next++, thread)
        yield 500 + cluster.random.below(3000)
      }
    }
    const threads = Array.from({ length: threadCount }, (_, index) => ({ dueMicros: 0, steps: loop(this, index) }))
    for (let thread = threads.pop(); thread !== undefined; thread = threads.pop()) {
      this.#nowMicros = Math.max(this.#nowMicros + 1, thread.dueMicros)
      const { done, value } = thread.steps.next()
      if (!done) threads.push({ ...thread, dueMicros: this.#nowMicros + value })
      threads.sort((a, b) => b.dueMicros - a.dueMicros)
    }
    const directory = mkdtempSync(join(tmpdir(), "belvedere-"))
    writeFileSync(join(directory, REQUEST_FILE), this.#records.map((record) => JSON.stringify(record)).join("\n"))
    return analyze([directory]).finally(() => rmSync(directory, { recursive: true }))
  }

  *#send(statement: Statement): Thread<Result> {
    const { verb, table, key, set = {}, condition } = statement
    const values = [key, ...Object.values(set), ...Object.values(condition ?? {})].map((each) => JSON.stringify(each))
    const terms = values.map((value) => (this.#isLiteral ? `'${String(JSON.parse(value))}'` : "?"))
    const text = `${verb} ${table} ${Object.keys(set).join()} (${terms.join()})${condition ? " IF" : ""}`
    const arrival = { atMs: this.nowMs, startMicros: this.#nowMicros }
    const luck = verb === "SELECT" ? 100 : this.random.below(100)
    yield 200 + this.random.below(1000)
    const { row, ...execution } = luck < 10 ? { row: {} } : this.#execute(statement)
    yield 200 + this.random.below(1000)
    const hasFailed = luck < 35
    const answer = condition && !("writes" in execution) ? "not applied" : "ok"
    const response = luck < 6 ? "Unavailable" : hasFailed ? "WriteTimeout" : answer
    this.#records.push({
      ...arrival,
      ...execution,
      ...(verb === "SELECT" ? { selected: ["v", "version", "op"] } : { targets: [table] }),
      ...(condition ? { tested: Object.keys(condition) } : {}),
      ...(statement.timestamp === undefined ? {} : { timestamp: statement.timestamp }),
      id: String(this.#records.length),
      connection: "client",
      statement: text,
      values: this.#isLiteral ? [] : values,
      fingerprint: text + values.join(),
      consistency: "QUORUM",
      isCounter: verb === "ADD",
      endMicros: this.#nowMicros,
      response,
    })
    yield 50
    return { response, hasFailed, row }
  }

  #execute({ verb, table, key, set = {}, condition }: Statement): Partial<RequestRecord> & { row: Row } {
    const place = { table, key: `id = ${JSON.stringify(key)}` }
    const stored = this.#rows.get(table + place.key) ?? new Map<string, RecordedCell>()
    this.#rows.set(table + place.key, stored)
    const row: Row = Object.fromEntries([...stored].map(([column, { value = "" }]) => [column, JSON.parse(value)]))
    const reads = [{ ...place, cells: [...stored.values()], covered: "all" as const }]
    const tests = Object.entries(condition ?? {})
    const holds = tests.length === 0 ? stored.size === 0 : tests.every(([name, value]) => (row[name] ?? 0) === value)
    if (verb === "SELECT" || (condition && !holds)) return { row, reads, effect: "none" }
    const timestamp = this.#nowMicros
    const cells = Object.entries(set).map(([column, value]) => {
      const cell = { row: "", column, value: JSON.stringify(value), timestamp }
      return verb === "APPEND" && column === "v" ? Object.assign(cell, { path: `0x${this.newId()}` }) : cell
    })
    if (verb === "DELETE") stored.clear()
    for (const cell of cells) stored.set(cell.column, cell)
    const writes = [{ ...place, cells: verb === "DELETE" ? [{ timestamp }] : cells }]
    return { row, writes, effect: "applied", ...(condition ? { reads } : {}) }
  }
}
