// The clients of a table that becomes transactional. Inserts of new rows show that nothing is lost, torn or added late.
// Two accounts have one history of conditional updates, transactions and reads of their view, which must be linearizable.
import { expect } from "vitest"
import { CONSISTENCY, type Consistency, ERROR_CODE, RequestError, WriteTimeoutError } from "../../cql/errors.ts"
import { isTransactional } from "../../data/schema/transactional.ts"
import type { Random } from "../../runtime/random.ts"
import { type Operation, whyNotLinearizable } from "../../simulation/checkers/linearizability.ts"
import type { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { pick } from "../../simulation/operator/draws.ts"
import { transaction } from "./bank.ts"

const { any, one, quorum, serial, localSerial } = CONSISTENCY
const MAX_ATTEMPTS = 200
const EXPECTED_REFUSAL = /^Cannot make ks.t|cannot exist in the same batch|are disabled|need a majority|newest schema/
const ACCOUNTS = "LET a = (SELECT v FROM ks.t WHERE k = -1); LET b = (SELECT v FROM ks.t WHERE k = -2);"

type Rows = number[][]
type Accounts = readonly [number, number]

interface Insert {
  readonly text: string
  readonly keys: readonly number[]
  /** Known once it is acknowledged, or once an audit has seen how it ended. */
  isPresent?: boolean
  /** Whether it ended before the conversion. A transaction with an unknown outcome may commit at any time. */
  isOrdinary?: boolean
}

export class ConversionClients {
  readonly #cluster: SimulatedCluster
  readonly #random: Random
  readonly #inserts: Insert[] = []
  readonly #history: Operation<Accounts>[] = []
  /** The conditional updates and logged batches whose error says that they will be applied. */
  readonly #decided = new Set<string>()
  #lastError = ""
  #seenValue = 0

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
    this.#random = cluster.simulation.random.child("clients")
  }

  anyNode(): number {
    return pick(this.#random, this.#cluster.running).node
  }

  async insert(node: number): Promise<void> {
    const k = 2 * this.#inserts.length
    const into = (table: string, key: number): string => `INSERT INTO ks.${table} (k, g, v) VALUES (${key}, 1, 1)`
    const batch = `BEGIN BATCH ${into("t", k)}; ${into(pick(this.#random, ["t", "other"]), k + 1)} APPLY BATCH`
    const text = pick(this.#random, [into("t", k), `${into("t", k)} IF NOT EXISTS`, batch])
    const insert: Insert = { text, keys: text === batch ? [k, k + 1] : [k] }
    this.#inserts.push(insert)
    const { metadata } = this.#cluster.node(node).parts
    const level = text === batch ? quorum : pick(this.#random, [any, any, one, quorum])
    const rows = await this.send(node, text, level, pick(this.#random, [serial, localSerial]))
    if (rows !== null || this.#decided.has(text)) insert.isPresent = true
    insert.isOrdinary = !isTransactional(metadata.current().schema.table("ks", "t")!)
  }

  /** A conditional update, which runs through Paxos before the conversion and as a transaction after it. */
  async compareAndSet(node: number): Promise<void> {
    const [old, value] = [this.#seenValue, 1000 * (this.#history.length + 1)]
    const text = `UPDATE ks.t SET v = ${value} WHERE k = -1 IF v = ${old}`
    const row = await this.#record(node, text, ([a, b]) =>
      a === old
        ? [[1], [value, b]]
        : [
            [0, a],
            [a, b],
          ],
    )
    this.#seenValue = row === undefined ? old : (row[1] ?? value)
  }

  async transfer(node: number): Promise<void> {
    const writes = "UPDATE ks.t SET v -= 1 WHERE k = -1; UPDATE ks.t SET v += 1 WHERE k = -2;"
    const text = transaction(`${ACCOUNTS} SELECT a.v, b.v; ${writes}`)
    await this.#record(node, text, ([a, b]) => [
      [a, b],
      [a - 1, b + 1],
    ])
  }

  /** Resolves with whether the read succeeded. */
  async readAccounts(node: number): Promise<boolean> {
    const text = transaction(`${ACCOUNTS} LET s = (SELECT total FROM ks.sums WHERE g = 0); SELECT a.v, b.v, s.total;`)
    return (
      (await this.#record(node, text, ([a, b]) => [
        [a, b, a + b],
        [a, b],
      ])) !== undefined
    )
  }

  /** REQUIRES: the table is transactional. Resolves with the number of its inserted rows. */
  async audit(): Promise<number> {
    const before = this.#inserts.map((insert) => ({ ...insert, insert }))
    const own = (await this.insist("SELECT k FROM ks.t", serial)).flat().filter((k) => k >= 0)
    const found = new Set([...own, ...(await this.insist("SELECT k FROM ks.other")).flat()])
    for (const { insert, text, keys, isPresent, isOrdinary } of before) {
      const isFound = found.has(keys[0]!)
      expect(
        keys.map((k) => found.has(k)),
        text,
      ).toEqual(keys.map(() => isPresent ?? isFound))
      if (isFound || isOrdinary === true) insert.isPresent = isFound
    }
    return own.length
  }

  checkHistory(): void {
    expect(whyNotLinearizable(this.#history, [0, 0])).toBeNull()
  }

  async insist(text: string, level: Consistency = quorum): Promise<Rows> {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const rows = await this.send(this.anyNode(), text, level)
      if (rows !== null) return rows
      await this.#cluster.simulation.clock.sleep(300)
    }
    throw new Error(`${text} keeps failing: ${this.#lastError}`)
  }

  /** Resolves with null after an error that a fault explains, or if the node is killed. */
  async send(
    number: number,
    text: string,
    consistency: Consistency,
    serialConsistency: Consistency = serial,
  ): Promise<Rows | null> {
    const cluster = this.#cluster
    const node = cluster.node(number)
    let isOver = false
    const killed = async (): Promise<null> => {
      while (!isOver && cluster.running.includes(node)) await cluster.simulation.clock.sleep(200)
      return null
    }
    try {
      const result = await Promise.race([
        cluster.client(number).query(text, { consistency, serialConsistency }),
        killed(),
      ])
      return result && result.rows.map((row) => row.map((cell) => (cell === null ? NaN : integerOf(cell))))
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
      this.#lastError = error.message
      if (error instanceof WriteTimeoutError && error.writeType === (text.includes(" IF ") ? "SIMPLE" : "BATCH"))
        this.#decided.add(text)
      const isFault = error.code >= ERROR_CODE.unavailable && error.code < ERROR_CODE.syntax
      if (isFault || EXPECTED_REFUSAL.test(error.message)) return null
      throw new Error(`${text}: ${error.message}`, { cause: error })
    } finally {
      isOver = true
    }
  }

  async #record(
    node: number,
    text: string,
    model: (state: Accounts) => [row: number[], next: Accounts],
  ): Promise<number[] | undefined> {
    const { clock } = this.#cluster.simulation
    const unknown = { text, calledMs: clock.monotonicMs(), respondedMs: Infinity }
    const at = this.#history.push({ ...unknown, apply: (state) => model(state)[1] }) - 1
    const [row] = (await this.send(node, text, quorum)) ?? []
    if (row === undefined) return undefined
    const apply = (state: Accounts): Accounts | null => (model(state)[0].join() === row.join() ? model(state)[1] : null)
    this.#history[at] = { ...unknown, text: `${text} -> ${row.join()}`, respondedMs: clock.monotonicMs(), apply }
    return row
  }
}

function integerOf(cell: Buffer): number {
  return cell.length === 8 ? Number(cell.readBigInt64BE()) : cell.readIntBE(0, cell.length)
}
