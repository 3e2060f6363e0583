// The views of one run, and the checks that all kinds of run share.
import { expect } from "vitest"
import { CONSISTENCY } from "../../../cql/errors.ts"
import type { Random } from "../../../runtime/random.ts"
import { oneIn, pick } from "../../../simulation/operator/draws.ts"
import { NOTHING_FOUND, ViewSession } from "../../simulated/view-session.ts"
import { type ConcurrentClient, type Feature, type View, createStatement } from "./feature.ts"
import { ViewReader } from "./reads.ts"
import { rowText } from "./rows.ts"
import type { SendOptions, Session } from "./session.ts"
import { type BaseRows, Sqlite, readBase } from "./sqlite.ts"
import type { Table } from "./tables.ts"

/** Writing has stopped if nothing is written after each of these jumps in time. They outlast any back-off. */
const QUIET_JUMPS_MS = [0, 61_000, 600_000]
const QUIET_MS = 1200
const QUIET_ATTEMPTS = 3
/** The last one outlasts the timeout of a read. */
const BUILD_DELAYS_MS = [0, 1500, 5500]

export class ViewSet {
  readonly views: View[] = []
  readonly readers: ViewReader[] = []
  client: ConcurrentClient | undefined
  readonly #session: Session
  readonly #feature: Feature
  readonly #tables: readonly Table[]
  readonly #random: Random

  constructor(session: Session, feature: Feature, tables: readonly Table[]) {
    this.#session = session
    this.#feature = feature
    this.#tables = tables
    this.#random = session.cluster.simulation.random.child("reads")
  }

  async create(views: readonly View[]): Promise<void> {
    for (const view of views) {
      await this.#session.send(createStatement(view))
      this.readers.push(await ViewReader.open(this.#session, view.name, view.hasHiddenKey))
      this.views.push(view)
    }
  }

  startClient(): void {
    this.client = this.#feature.startClient?.(this.#session, this.#random.child("client"), [...this.views])
  }

  /** Reads the base tables at ALL, which also repairs them. */
  readBase(): Promise<BaseRows> {
    return readBase(this.#tables, (query) => this.#session.rows(query))
  }

  async waitForViews(): Promise<void> {
    await this.#session.run(this.views.map(({ name }) => `WAIT FOR VIEW ${name} USING TIMEOUT 10m`))
  }

  /** Reads a view that may be changing, to fill the caches that later writes must keep right. */
  async warm(node: number): Promise<void> {
    const reader = pick(this.#random, this.readers)
    const options = { ...this.#drawOptions(), node, isPrepared: false }
    if (this.#feature.compare !== undefined) return void (await reader.scan(null, options))
    const { cql, values = [] } = reader.drawRead(this.#random)
    await (oneIn(this.#random, 2) ? reader.scan(null, options) : this.#session.rows(cql, { ...options, values }))
  }

  /** Compares each view with SQLite: a scan at ONE through every node, and `reads` random reads. */
  async compare(base: BaseRows, reads: number): Promise<void> {
    if (this.#feature.compare !== undefined) return this.#feature.compare(this.#session, base, this.views)
    using expected = new Sqlite(base, this.views)
    for (const [at, view] of this.views.entries()) {
      try {
        await this.#compareView(this.readers[at]!, expected, reads)
      } catch (error) {
        const rows = [...base].flatMap(([{ name }, all]) => all.map((row) => `${name}: ${rowText(row)}`))
        const shown = process.env["SQL_VIEWS_VERBOSE"] === undefined ? [] : rows
        if (error instanceof Error)
          error.message = [error.message, createStatement(view), `SQLite: ${view.sql}`, ...shown].join("\n")
        throw error
      }
    }
    await this.client?.check(expected)
  }

  /** Waits for the views and compares them. REQUIRES: no cell expires meanwhile. */
  async check(reads: number): Promise<void> {
    const base = await this.readBase()
    await this.waitForViews()
    await this.compare(base, reads)
  }

  /**
   * Creates a definition again, and reads its last view without a wait, while one node may hold up the build. Each read must
   * be right, or fail for the build. REQUIRES: the tables are at rest.
   */
  async checkDuringBuild(views: readonly View[]): Promise<void> {
    const [session, random] = [this.#session, this.#random.child("builds")]
    const { name } = views.at(-1)!
    const isExtended = session.stored.find((each) => each.name === name)!.view!.semantics === "sql"
    if (this.#feature.compare !== undefined || !isExtended) return
    using expected = new Sqlite(await this.readBase(), this.views)
    await session.run(views.toReversed().map((view) => `DROP MATERIALIZED VIEW ${view.name}`))
    const resume = new ViewSession(session.cluster).starve(pick(random, session.nodes))
    await session.run(views.map(createStatement))
    const reader = this.readers.find((each) => each.name === name)!
    const read = (node: number): Promise<unknown> =>
      reader
        .scan(expected, { node, consistency: CONSISTENCY.one })
        .catch((error: Error) => expect(error.message).toContain("cannot be read until it is built"))
    await Promise.all([...session.nodes.map(read), session.sleep(pick(random, BUILD_DELAYS_MS)).then(resume)])
    await this.waitForViews()
  }

  async expectCleanScrub(views: readonly View[] = this.views): Promise<void> {
    for (const view of views) {
      const jobs = await this.#session.rows(`REPAIR MATERIALIZED VIEW ${view.name} DRY RUN`)
      expect(jobs, `${jobs.map((job) => rowText(job)).join()} for ${view.cql}`).toMatchObject([NOTHING_FOUND])
    }
  }

  /** Checks that the nodes stop writing to the keyspace, including its hidden tables. */
  async expectWritingStops(): Promise<void> {
    const { cluster, stored } = this.#session
    const counts = (): string[] =>
      cluster.running.flatMap(({ node, store }) =>
        stored.map(({ id, name }) => `${name} on node ${node} (${store.scrub!.changes(id)} writes)`),
      )
    for (let attempt = 1; ; attempt++) {
      const before = counts()
      for (const ms of QUIET_JUMPS_MS) {
        cluster.simulation.scheduler.jump(ms * 1000)
        await this.#session.sleep(QUIET_MS)
      }
      const written = counts().filter((count) => !before.includes(count))
      if (written.length === 0) return
      if (attempt === QUIET_ATTEMPTS) throw new Error(`background writing does not stop: ${written.join(", ")}`)
    }
  }

  async #compareView(reader: ViewReader, expected: Sqlite, reads: number): Promise<void> {
    const random = this.#random
    for (const node of this.#session.nodes) await reader.scan(expected, { node, consistency: CONSISTENCY.one })
    if (reads === 0) return
    await reader.limitedScan(random, await reader.scan(expected, this.#drawOptions()), this.#drawOptions())
    for (let left = reads; left > 0; left--) {
      const own = oneIn(random, 3) ? this.#feature.drawRead?.(random, reader.name, reader.selected) : undefined
      await reader.compare(own ?? reader.drawRead(random), expected, this.#drawOptions())
    }
  }

  #drawOptions(): SendOptions {
    const random = this.#random
    return {
      node: pick(random, this.#session.nodes),
      consistency: pick(random, [CONSISTENCY.one, CONSISTENCY.quorum, CONSISTENCY.all]),
      pageSize: pick(random, [0, 1, 2, 5, 5000]),
      isPrepared: oneIn(random, 2),
    }
  }
}
