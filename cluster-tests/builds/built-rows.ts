// The table of the build workload (generated-builds.ts), and a model of it. Each statement is repeated until it succeeds.
import type { Level, Site } from "../recovery/generated/site.ts"

export const VALUES = [0, 1, 2, 3]
const [PARTITIONS, CLUSTERINGS] = [12, 4]

export class BuiltRows {
  readonly #site: Site
  /** The value of `a` by "p c". The set `s` has the same value. */
  readonly #values = new Map<string, number>()

  constructor(site: Site) {
    this.#site = site
  }

  /** The rows (p, c, a) in which `a` is not null. */
  get all(): number[][] {
    return [...this.#values].map(([key, a]) => [...key.split(" ").map(Number), a])
  }

  async create(): Promise<void> {
    const compaction = this.#site.pick(["SizeTiered", "Leveled", "TimeWindow", "Unified"])
    await this.cql(
      "CREATE KEYSPACE IF NOT EXISTS ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    )
    await this.cql(`CREATE TABLE IF NOT EXISTS ks.t (p int, c int, a int, s set<int>, PRIMARY KEY (p, c))
      WITH gc_grace_seconds = 60 AND compaction = {'class': '${compaction}CompactionStrategy'}`)
  }

  async cql(text: string, level: Level = "quorum"): Promise<void> {
    const site = this.#site
    site.note(text)
    const attempt = () => site.cql(text, level, site.pick(site.fleet.serving.filter(({ isCutOff }) => !isCutOff)))
    await site.persist(text, attempt, 8)
  }

  async write(count: number): Promise<void> {
    const site = this.#site
    for (let left = count; left > 0; left--) {
      const [p, c] = [site.random.below(PARTITIONS), site.random.below(CLUSTERINGS)]
      if (!site.oneIn(4)) await this.#put(p, c, site.pick(VALUES))
      else
        await this.#delete(
          p,
          site.pick([
            [c, c],
            [0, c],
            [0, CLUSTERINGS],
          ] as const),
        )
    }
  }

  /** Gives every row another key in the views. */
  async moveAll(): Promise<void> {
    for (const [p, c, a] of this.all)
      await (this.#site.oneIn(2) ? this.#put(p!, c!, (a! + 1) % VALUES.length) : this.#delete(p!, [c!, c!]))
  }

  /** Overwrites some rows with values that expire in a second. The caller must let that time pass. */
  async expireSome(): Promise<void> {
    const site = this.#site
    for (const [p, c] of this.all.filter(() => site.oneIn(3))) {
      const a = site.pick(VALUES)
      await this.cql(`INSERT INTO ks.t (p, c, a, s) VALUES (${p}, ${c}, ${a}, {${a}}) ${await this.#using()} AND TTL 1`)
      this.#values.delete(`${p} ${c}`)
    }
  }

  async truncate(): Promise<void> {
    await this.cql("TRUNCATE ks.t", "all")
    this.#values.clear()
  }

  async #put(p: number, c: number, a: number): Promise<void> {
    const ttl = this.#site.oneIn(3) ? " AND TTL 1000000" : ""
    await this.cql(`INSERT INTO ks.t (p, c, a, s) VALUES (${p}, ${c}, ${a}, {${a}}) ${await this.#using()}${ttl}`)
    this.#values.set(`${p} ${c}`, a)
  }

  async #delete(p: number, [from, to]: readonly [number, number]): Promise<void> {
    const rows = from === to ? ` AND c = ${from}` : to < CLUSTERINGS ? ` AND c <= ${to}` : ""
    const cells = from === to && this.#site.oneIn(2) ? "a, s " : ""
    await this.cql(`DELETE ${cells}FROM ks.t ${await this.#using()} WHERE p = ${p}${rows}`)
    for (let c = from; c <= to; c++) this.#values.delete(`${p} ${c}`)
  }

  async #using(): Promise<string> {
    await this.#site.clock.sleep(1)
    return `USING TIMESTAMP ${this.#site.clock.nowMicros()}`
  }
}
