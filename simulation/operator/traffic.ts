// The clients of the operator workload (run-operator.ts). They send statements at QUORUM or SERIAL to random serving
// nodes, and check each response against the model. Most statements use recent rows, so that old rows stay untouched
// while their tombstones and Paxos state age.
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import type { Random } from "../../runtime/random.ts"
import { oneIn, pick } from "./draws.ts"
import type { Extension } from "./extension.ts"
import { type Machine, SEGMENT_BYTES } from "./fleet.ts"
import type { RowModel, Write } from "./model.ts"
import { type StatementResult, DAY_MS, HOUR_MS, type World } from "./world.ts"

export const COLUMNS = "(k int, c int, v int, PRIMARY KEY (k, c))"
export const SCHEMA: readonly string[] = [
  `CREATE TABLE ks.registers ${COLUMNS}`,
  `CREATE TABLE ks.locks ${COLUMNS}`,
  `CREATE TABLE ks.batches ${COLUMNS} WITH compaction = {'class': 'LeveledCompactionStrategy'}`,
  `CREATE TABLE ks.series ${COLUMNS} WITH compaction = {'class': 'TimeWindowCompactionStrategy'}`,
  "CREATE TABLE ks.counters (k int, c int, v counter, PRIMARY KEY (k, c))",
  "CREATE TABLE ks.bulk (k int, c text, PRIMARY KEY (k, c)) WITH gc_grace_seconds = 0",
  "CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.registers " +
    "WHERE v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c)",
]
/** A batch writes the partitions k and k + BATCH_OFFSET. */
export const BATCH_OFFSET = 100_000

/** The tables of SCHEMA that the model covers. A repeated table gets more of the statements. */
export const TABLES = ["registers", "registers", "locks", "locks", "locks", "counters", "counters", "batches", "series"]
const TTLS_MS = [HOUR_MS, 3 * DAY_MS, 20 * DAY_MS]
const COUNTERS = 12
const RECENT_ROWS = 3
const MIN_PAUSE_MS = 10
/** The pause between two statements on the same row, which keeps their timestamps in order. */
const ROW_PAUSE_MS = 1

export class Traffic {
  /**
   * The machine with a slow link to other nodes, if any. It is chosen to coordinate half of the statements, and while
   * it is set, the clients slow down more gradually.
   */
  slowLinkMachine: Machine | null = null
  /** If set, it supplies three statements in four. */
  extension: Extension | null = null
  readonly #world: World
  readonly #random: Random
  readonly #running = new Set<Promise<void>>()
  #loop: object | null = null

  constructor(world: World, random: Random) {
    this.#world = world
    this.#random = random
  }

  /**
   * Starts the clients, or brings them back to full speed. They slow down gradually, so that a long wait stays cheap.
   */
  start(): void {
    const loop = {}
    const begunMs = this.#world.nowMs
    this.#loop = loop
    const next = (): void => {
      if (this.#loop !== loop) return
      this.#launch((machine) => this.#step(machine))
      const pauseMs = MIN_PAUSE_MS + (this.#world.nowMs - begunMs) / (this.slowLinkMachine === null ? 8 : 60)
      this.#world.fleet.cluster.simulation.clock.after(2 * pauseMs * this.#random.float(), next)
    }
    next()
  }

  /** Stops the clients, and resolves when all statements in flight have finished. */
  async stop(): Promise<void> {
    this.#loop = null
    await Promise.all(this.#running)
  }

  /** Runs the clients at full speed and resolves after `ms`. The clients keep running afterwards. */
  async burst(ms = 300): Promise<void> {
    this.start()
    await this.#world.sleep(ms)
  }

  /**
   * Uses up the commit log space that the nodes have preallocated, so that a full disk rejects writes. It also fills a
   * CDC log that is not consumed. `between` runs between the rounds of writes.
   */
  async writeBulk(between = (): void => undefined): Promise<void> {
    for (let bytes = SEGMENT_BYTES / 4; bytes >= 16; bytes /= 4) {
      // The filler is a deletion of a long key that no client reads or writes.
      const text = (k: number): string => `DELETE FROM ks.bulk WHERE k = ${k} AND c = '${"x".repeat(bytes)}'`
      for (let k = 0; k < (bytes > 1024 ? 24 : 8); k++) this.#launch((machine) => this.#world.ask(machine, text(k)))
      await this.#world.sleep(20)
      between()
    }
  }

  /** Writes a new value to the row, through any node. */
  async write(row: RowModel): Promise<void> {
    await this.#launch((machine) => this.#withRows(machine, [row], () => this.#insert(machine, row)))
  }

  /**
   * Inserts, overwrites and deletes rows of ks.registers through random nodes or the given one, one at a time and
   * without reading. REQUIRES: the clients are stopped.
   */
  async writeRegisters(consistency: Consistency, coordinator?: Machine): Promise<void> {
    const world = this.#world
    for (let left = 12; left > 0 && world.fleet.serving.length > 0; left--) {
      const [machine, row] = [coordinator ?? pick(this.#random, world.fleet.serving), this.#chooseRow("registers")]
      if (!world.fleet.serving.includes(machine)) return
      const value = row.acknowledged === null || oneIn(this.#random, 3) ? world.model.nextValue() : null
      const text = value === null ? this.#deletion(row) : insertion(row, value)
      await this.#withRows(machine, [row], () => this.#write(machine, [row], { value }, text, consistency))
    }
  }

  /** Deletes about half of the rows of ks.registers that exist, through any nodes. */
  async deleteRegisters(): Promise<void> {
    const rows = this.#world.model
      .rowsOf("registers")
      .filter((row) => row.acknowledged !== null && oneIn(this.#random, 2))
    const remove = (machine: Machine, row: RowModel): Promise<void> =>
      this.#withRows(machine, [row], () => this.#write(machine, [row], { value: null }, this.#deletion(row)))
    await Promise.all(rows.map((row) => this.#launch((machine) => remove(machine, row))))
  }

  /** Adds to every counter once. REQUIRES: the machine is serving. */
  async incrementAll(machine: Machine): Promise<void> {
    const rows = Array.from({ length: COUNTERS }, (_, k) => this.#world.model.row("counters", k))
    await Promise.all(rows.map((row) => this.#increment(machine, row)))
  }

  /**
   * Reads the deleted rows of ks.locks at SERIAL. The danger is that a serial read repeats the row's last conditional
   * update for replicas that lack it, however old that update is, so it could resurrect the row.
   */
  async readDeletedSerially(): Promise<void> {
    const rows = this.#world.model.rowsOf("locks").filter(({ acknowledged }) => acknowledged === null)
    await Promise.all(
      rows.map((row) =>
        this.#launch((machine) => this.#withRows(machine, [row], () => this.read(machine, row, CONSISTENCY.serial))),
      ),
    )
  }

  /** Reads the row through the machine and checks the result. Resolves with whether the read succeeded. */
  async read(machine: Machine, row: RowModel, consistency: Consistency): Promise<boolean> {
    const { outcome, rows, isIncomplete } = await this.#world.ask(
      machine,
      `SELECT v FROM ks.${row.table} ${where(row)}`,
      consistency,
    )
    const reader = `a ${consistency === CONSISTENCY.serial ? "serial" : "quorum"} read through ${machine.name}`
    if (isIncomplete === true && consistency !== CONSISTENCY.serial) return false
    if (outcome === "done") this.#world.expectValue(row, rows[0]?.[0] ?? null, reader)
    return outcome === "done"
  }

  #launch(work: (machine: Machine) => Promise<unknown>): Promise<void> {
    const { serving } = this.#world.fleet
    if (serving.length === 0) return Promise.resolve()
    const isFavored = this.slowLinkMachine !== null && serving.includes(this.slowLinkMachine) && oneIn(this.#random, 2)
    const machine = isFavored ? (this.slowLinkMachine as Machine) : pick(this.#random, serving)
    const running: Promise<void> = work(machine).then(() => void this.#running.delete(running))
    this.#running.add(running)
    return running
  }

  #step(machine: Machine): Promise<void> {
    const { model } = this.#world
    const random = this.#random
    if (this.extension !== null && !oneIn(random, 4)) return this.extension.step(machine)
    const table = machine === this.slowLinkMachine && oneIn(random, 2) ? "counters" : pick(random, TABLES)
    if (table === "counters") return this.#increment(machine, model.row(table, random.below(COUNTERS)))
    if (table === "series") {
      const point = model.row(table, random.below(4), model.nextValue())
      return this.#withRows(machine, [point], () => this.#insert(machine, point, pick(random, TTLS_MS)))
    }
    const row = this.#chooseRow(table)
    if (table === "batches") {
      const pair = [row, model.row(table, row.k + BATCH_OFFSET)]
      return this.#withRows(machine, pair, () => this.#batch(machine, pair))
    }
    return this.#withRows(machine, [row], () =>
      table === "locks" ? this.#lock(machine, row) : this.#register(machine, row),
    )
  }

  #chooseRow(table: string): RowModel {
    const rows = this.#world.model.rowsOf(table).filter(({ k }) => k < BATCH_OFFSET)
    if (rows.length === 0 || oneIn(this.#random, 4)) return this.#world.model.row(table, rows.length)
    return pick(this.#random, oneIn(this.#random, 3) ? rows : rows.slice(-RECENT_ROWS))
  }

  /** Runs `work` with exclusive use of the rows. Does nothing if another statement is running on one of them. */
  async #withRows(machine: Machine, rows: readonly RowModel[], work: () => Promise<unknown>): Promise<void> {
    if (rows.some(({ isBusy }) => isBusy)) return
    for (const row of rows) {
      row.isBusy = true
      if (machine.clockErrorMs !== 0) row.exemption ??= "a wrong clock touched it"
    }
    await work()
    await this.#world.sleep(ROW_PAUSE_MS)
    for (const row of rows) row.isBusy = false
  }

  #register(machine: Machine, row: RowModel): Promise<unknown> {
    if (row.acknowledged === null || oneIn(this.#random, 3)) return this.#insert(machine, row)
    if (oneIn(this.#random, 4)) return this.read(machine, row, CONSISTENCY.quorum)
    return this.#write(machine, [row], { value: null }, this.#deletion(row))
  }

  #insert(machine: Machine, row: RowModel, ttlMs?: number): Promise<StatementResult> {
    const value = this.#world.model.nextValue()
    if (ttlMs === undefined) return this.#write(machine, [row], { value }, insertion(row, value))
    return this.#write(machine, [row], { value, ttlMs }, `${insertion(row, value)} USING TTL ${ttlMs / 1000}`)
  }

  /** Returns a DELETE of the row, written randomly as a row, range or partition deletion. */
  #deletion({ table, k }: RowModel): string {
    return `DELETE FROM ks.${table} WHERE k = ${k}${pick(this.#random, ["", " AND c = 0", " AND c >= 0"])}`
  }

  #batch(machine: Machine, rows: readonly RowModel[]): Promise<StatementResult> {
    const value = oneIn(this.#random, 3) ? null : this.#world.model.nextValue()
    const texts = rows.map((row) => (value === null ? this.#deletion(row) : insertion(row, value)))
    return this.#write(machine, rows, { value }, `BEGIN BATCH ${texts.join("; ")}; APPLY BATCH`)
  }

  async #increment(machine: Machine, row: RowModel): Promise<void> {
    // Over a slow link, many increments have an unknown outcome. Keep those small, so that they cannot hide the loss of
    // an acknowledged one.
    const value = this.slowLinkMachine === null ? 1000 * (1 + this.#random.below(9)) : 1
    await this.#write(machine, [row], { value }, `UPDATE ks.counters SET v = v + ${value} ${where(row)}`)
  }

  /** Runs one statement on a row of ks.locks: a conditional update, a plain deletion or a serial read. */
  async #lock(machine: Machine, row: RowModel): Promise<void> {
    const world = this.#world
    const held = row.acknowledged
    const kinds = held === null ? ["take", "take", "take"] : ["take", "swap", "free", "delete", "delete"]
    const kind = pick(this.#random, [...kinds, "read"])
    if (kind === "read") return void (await this.read(machine, row, CONSISTENCY.serial))
    if (kind === "delete") return void (await this.#write(machine, [row], { value: null }, this.#deletion(row)))
    const value = kind === "free" ? null : world.model.nextValue()
    const text =
      value === null
        ? `DELETE FROM ks.locks ${where(row)} IF v = ${held}`
        : kind === "swap"
          ? `UPDATE ks.locks SET v = ${value} ${where(row)} IF v = ${held}`
          : `${insertion(row, value)} IF NOT EXISTS`
    const ended = row.begin({ value, isConditional: true }, world.nowMs)
    const {
      outcome,
      rows: [answer = []],
      error,
    } = await world.ask(machine, text)
    if (outcome === "invalid") return world.fail(`${error} for ${text}`)
    if (outcome !== "done") return ended(outcome, world.nowMs)
    // The response reveals the previous value: the one in the condition if the update was applied, otherwise the last
    // column. Check it with this write marked as not applied.
    const isApplied = answer[0] === 1
    ended("refused", world.nowMs)
    const before = isApplied ? (kind === "take" ? null : held) : answer.length > 1 ? (answer.at(-1) ?? null) : null
    world.expectValue(row, before, `${text} through ${machine.name}`)
    if (isApplied) ended("done", world.nowMs)
  }

  async #write(
    machine: Machine,
    rows: readonly RowModel[],
    write: Write,
    text: string,
    consistency?: Consistency,
  ): Promise<StatementResult> {
    const world = this.#world
    const ends = rows.map((row) => row.begin(write, world.nowMs))
    const answer = await world.ask(machine, text, consistency)
    const { outcome, error } = answer
    // An invalid request is tolerated for a new table, because a lagging node may not know the table yet.
    if (outcome === "invalid" && !world.model.extraTables.has(rows[0]?.table ?? "")) world.fail(`${error} for ${text}`)
    for (const ended of ends) ended(outcome === "invalid" ? "refused" : outcome, world.nowMs)
    return answer
  }
}

export function where({ k, c }: RowModel): string {
  return `WHERE k = ${k} AND c = ${c}`
}

export function insertion({ table, k, c }: RowModel, value: number): string {
  return `INSERT INTO ks.${table} (k, c, v) VALUES (${k}, ${c}, ${value})`
}
