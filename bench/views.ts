// Measures the cost of materialized views at QUORUM, as the combined CPU time of all nodes.
//
//   npm run bench -- views [--only build,write,read,jobs,plain] [--nodes 3] [--rows 1000000] [--rounds 3]
//     [--profile DIRECTORY] [--address A]
//
//   build   backfills two plain views of a table with 135,000 rows
//   write   moves rows between ten groups, under a plain view and under an aggregate view whose partial aggregates are
//           cached on all replicas
//   read    reads the aggregates of one group of --rows rows, from the view and by scanning the table
//   jobs    runs refreshes and the background view scrub on 10,000 rows; run it alone, or the views of the other parts
//           are scrubbed too
//   plain   reads one row from a view, from its base table, and from a table with the view's primary key
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { Client, types } from "cassandra-driver"
import { addressAfter } from "../node/local/local-cluster.ts"
import { allCpuUs, target, untilViewUpdatesDelivered } from "./cluster.ts"
import { type LoadResult, runLoad } from "./load.ts"
import { median, printTable } from "./report.ts"
import { type ServerProcess, startNode } from "./server-process.ts"

const { all, quorum } = types.consistencies
const AGGREGATES = "count(*), sum(amount), avg(amount), min(amount), max(amount)"
const COLUMNS = "id text, product int, amount int"
const BUILT_ROWS = 135_000
/** Odd, because two columns draw alternately from one sequence and each must receive every number. */
const CHECKED_ROWS = 10_001
const WRITES = 50_000

class ViewsBench {
  readonly measurements: { readonly what: string; readonly ms: number; readonly cpuUs: number }[] = []
  readonly #nodes: readonly ServerProcess[]
  readonly #client: Client
  readonly #rounds: number

  constructor(nodes: readonly ServerProcess[], client: Client, rounds: number) {
    this.#nodes = nodes
    this.#client = client
    this.#rounds = rounds
  }

  async build(): Promise<void> {
    await this.#client.execute(`CREATE TABLE bench.built (${COLUMNS}, PRIMARY KEY (id))`)
    await this.#insert("built", `s${BUILT_ROWS},i250,i30000`, BUILT_ROWS)
    const keys = ["product", "amount"]
    for (let round = 0; round < this.#rounds; round++) {
      await this.#once("build of two views", () =>
        this.#createViews(
          keys.map((key) => [`by_${key}`, `* FROM bench.built WHERE ${key} IS NOT NULL PRIMARY KEY (${key}, id)`]),
        ),
      )
      for (const key of keys) await this.#client.execute(`DROP MATERIALIZED VIEW bench.by_${key}`)
    }
  }

  async write(): Promise<void> {
    const views = {
      plain: "* FROM bench.plain WHERE product IS NOT NULL PRIMARY KEY (product, id)",
      summed: `${AGGREGATES} FROM bench.summed WHERE product IS NOT NULL GROUP BY product`,
    }
    for (const [name, definition] of Object.entries(views)) {
      await this.#client.execute(`CREATE TABLE bench.${name} (${COLUMNS}, PRIMARY KEY (id))`)
      await this.#createViews([[`${name}_view`, definition]])
      await this.#insert(name, `s${WRITES},i10,i1000000`, WRITES)
    }
    for (let round = 0; round < this.#rounds; round++) {
      for (let read = 0; read < 2; read++)
        await this.#client.execute("SELECT * FROM bench.summed_view", [], { consistency: all })
      // Each round draws its keys from a slightly different range.
      const values = `k${WRITES - 1 - 2 * round},i10,i1000000`
      for (const name of Object.keys(views))
        await this.#many(`write, ${name} view`, () => this.#insert(name, values, WRITES))
    }
  }

  async read(rows: number): Promise<void> {
    await this.#client.execute(`CREATE TABLE bench.sales (${COLUMNS}, PRIMARY KEY (product, id))`)
    await this.#insert("sales", `s${rows},i1,i1000000`, rows)
    await this.#createViews([["totals", `${AGGREGATES} FROM bench.sales GROUP BY product`]])
    const query = "SELECT count, sum, avg, min, max FROM bench.totals WHERE product = 0"
    const answer = async (text: string, consistency: number): Promise<string> =>
      (await this.#client.execute(text, [], { consistency })).first().values().join()
    await this.#once("first read of the group, at ALL", () => answer(query, all))
    for (let round = 0; round < this.#rounds; round++) {
      await this.#insert("sales", `k${rows},i1,i${1_000_001 + round}`, 1000)
      await this.#many("read of the group", () => this.#load(query, "", 10_000, 1, 1))
    }
    const scanned = await this.#once("the same by scanning", () =>
      answer(`SELECT ${AGGREGATES} FROM bench.sales WHERE product = 0`, quorum),
    )
    if (scanned !== (await answer(query, quorum)))
      throw new Error(`the view differs from its query, which gives ${scanned}`)
    const writes = {
      query: insertInto("sales"),
      values: `k${rows},i1,i999999`,
      rate: 1000,
      connections: 3,
      outstanding: 64,
    }
    const timed = { ...target(this.#nodes), seconds: 3, warmSeconds: 0, consistency: quorum }
    await this.#many("read of the group under 1,000 writes/s (CPU of both)", async () => {
      const [reads] = await Promise.all([
        runLoad({ ...timed, query, values: "", connections: 1, outstanding: 1 }),
        runLoad({ ...timed, ...writes }),
      ])
      return reads
    })
  }

  async plain(): Promise<void> {
    await this.#createChecked("looked", "")
    await this.#client.execute("CREATE TABLE bench.twin (id text, other text, a text, b text, PRIMARY KEY (other, id))")
    await this.#fillChecked("twin")
    for (let round = 0; round <= this.#rounds; round++) {
      for (const [what, table] of [
        ["table", "looked"],
        ["table with the view's key", "twin"],
        ["view", "looked_view"],
      ]) {
        const query = `SELECT * FROM bench.${table} WHERE ${what === "table" ? "id" : "other"} = ?`
        const load = (): Promise<LoadResult> =>
          this.#load(query, `k${CHECKED_ROWS}`, this.#nodes.length === 1 ? 300_000 : 30_000, 9, 64)
        await (round === 0 ? load() : this.#many(`read of one row of a ${what}`, load))
      }
    }
  }

  async jobs(): Promise<void> {
    const run = (what: string, statement: string): Promise<unknown> =>
      this.#once(what, () => this.#client.execute(statement))
    await this.#createChecked("checked", "WITH refresh = 'on_demand'")
    await run("complete refresh, nothing differs", "REFRESH MATERIALIZED VIEW bench.checked_view COMPLETE")
    await this.#load("UPDATE bench.checked SET other = 'moved' WHERE id = ?", `k${CHECKED_ROWS}`, 100, 1, 1)
    await run("refresh after 100 moved rows", "REFRESH MATERIALIZED VIEW bench.checked_view")
    await this.#once("20 s without a scrub", () => sleep(20_000))
    await this.#createViews([["scrubbed", "* FROM bench.checked WHERE other IS NOT NULL PRIMARY KEY (other, id)"]])
    const scrubs =
      "SELECT job_id FROM system_views.view_jobs WHERE kind = 'scrub' AND state = 'running' ALLOW FILTERING"
    for (let left = 120; left > 0 && (await this.#client.execute(scrubs)).rows.length === 0; left--) await sleep(1000)
    // The other nodes start their scrubs within this time.
    await sleep(10_000)
    await this.#once("20 s of the background scrub", () => sleep(20_000))
  }

  /** Creates and fills a table, and creates a view of it. Both have one row per partition. */
  async #createChecked(name: string, options: string): Promise<void> {
    await this.#client.execute(`CREATE TABLE bench.${name} (id text PRIMARY KEY, other text, a text, b text)`)
    await this.#fillChecked(name)
    await this.#createViews([
      [`${name}_view`, `* FROM bench.${name} WHERE other IS NOT NULL PRIMARY KEY (other, id) ${options}`],
    ])
  }

  #fillChecked(name: string): Promise<LoadResult> {
    return this.#load(
      `INSERT INTO bench.${name} (id, other, a, b) VALUES (?, ?, ?, ?)`,
      `s${CHECKED_ROWS},s${CHECKED_ROWS},b34,b34`,
      CHECKED_ROWS,
      9,
      32,
    )
  }

  /** Creates views, each given as its name and the text after SELECT. Resolves when every node has built them. */
  async #createViews(views: readonly (readonly [string, string])[]): Promise<void> {
    for (const [name, definition] of views)
      await this.#client.execute(`CREATE MATERIALIZED VIEW bench.${name} AS SELECT ${definition}`)
    for (let waitedMs = 0; waitedMs < 600_000; waitedMs += 100) {
      const { rows } = await this.#client.execute("SELECT view_name, status FROM system_distributed.view_build_status")
      const built = rows.filter(
        (row) => row["status"] === "SUCCESS" && views.some(([name]) => name === row["view_name"]),
      )
      if (built.length === views.length * this.#nodes.length) return
      await sleep(100)
    }
    throw new Error("the views are not built after ten minutes")
  }

  #insert(table: string, values: string, count: number): Promise<LoadResult> {
    return this.#load(insertInto(table), values, count, 9, 32)
  }

  async #load(
    query: string,
    values: string,
    count: number,
    connections: number,
    outstanding: number,
  ): Promise<LoadResult> {
    const shape = { count, connections, outstanding, seconds: 0, warmSeconds: 0 }
    const result = await runLoad({ ...target(this.#nodes), ...shape, query, values, consistency: quorum })
    if (result.errors > 0) throw new Error(`${query}: ${result.errors} errors`)
    await untilViewUpdatesDelivered(this.#nodes)
    return result
  }

  async #once<T>(what: string, work: () => Promise<T>): Promise<T> {
    const [startMs, beforeUs] = [performance.now(), allCpuUs(this.#nodes)]
    const result = await work()
    this.#note(what, performance.now() - startMs, allCpuUs(this.#nodes) - beforeUs)
    return result
  }

  async #many(what: string, load: () => Promise<LoadResult>): Promise<void> {
    const beforeUs = allCpuUs(this.#nodes)
    const { p50Ms, requests } = await load()
    this.#note(what, p50Ms, (allCpuUs(this.#nodes) - beforeUs) / requests)
  }

  #note(what: string, ms: number, cpuUs: number): void {
    this.measurements.push({ what, ms, cpuUs })
    console.log(JSON.stringify({ what, ms, cpuUs }))
  }
}

export async function benchViews(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      only: { type: "string", default: "build,write,read" },
      nodes: { type: "string", default: "3" },
      rows: { type: "string", default: "1000000" },
      rounds: { type: "string", default: "3" },
      profile: { type: "string" },
      address: { type: "string", default: "127.0.87.1" },
    },
  })
  const nodes: ServerProcess[] = []
  const client = new Client({
    contactPoints: [values.address],
    localDataCenter: "datacenter1",
    socketOptions: { readTimeout: 600_000 },
  })
  try {
    for (let index = 0; index < Number(values.nodes); index++) {
      const options = [
        ...(index === 0 ? ["--begin"] : []),
        "--seeds",
        `${values.address}:7000`,
        "--write-timeout",
        "20000",
      ]
      nodes.push(await startNode(addressAfter(values.address, index), values.profile ?? null, options))
    }
    await client.execute(
      `CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${Math.min(3, nodes.length)}}`,
    )
    const bench = new ViewsBench(nodes, client, Number(values.rounds))
    for (const part of ["build", "write", "read", "jobs", "plain"] as const)
      if (values.only.split(",").includes(part)) await bench[part](Number(values.rows))
    printTable(
      [...Map.groupBy(bench.measurements, ({ what }) => what)].map(([what, rounds]) => ({
        what,
        "median ms": median(rounds.map(({ ms }) => ms)),
        "CPU us": median(rounds.map(({ cpuUs }) => cpuUs)),
      })),
    )
  } finally {
    await client.shutdown()
    await Promise.all(nodes.map((node) => node.stop()))
  }
}

function insertInto(table: string): string {
  return `INSERT INTO bench.${table} (id, product, amount) VALUES (?, ?, ?)`
}
