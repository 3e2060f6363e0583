// The views that rolling-upgrade.processes.test.ts creates on the previous release, and then uses through both releases.
import { type Client, types } from "cassandra-driver"
import { expect } from "vitest"

/** Creates views and an index that replicas filter. Returns a function that checks their reads through every coordinator. */
export async function createShortcutReads(client: Client): Promise<() => Promise<void>> {
  const consistency = types.consistencies.all
  await client.execute("CREATE TABLE ks.jobs (id int PRIMARY KEY, status text, team int, tags set<int>)")
  await client.execute("CREATE INDEX ON ks.jobs (team) USING 'sai'")
  for (const view of [
    "queue AS SELECT status, id FROM ks.jobs PRIMARY KEY (status, id)",
    "teams AS SELECT team, sum(id) AS total FROM ks.jobs GROUP BY team",
  ])
    await client.execute(`CREATE MATERIALIZED VIEW ks.${view} WITH synchronous_updates = true`)
  const insert = "INSERT INTO ks.jobs (id, status, team, tags) VALUES (?, ?, ?, {1, 2})"
  for (const [status, length] of Object.entries({ new: 600, done: 598 })) {
    const rows = Array.from({ length }, (_, id) => [id, status, id % 300])
    // A few at a time, so that no write times out on a busy machine.
    while (rows.length > 0)
      await Promise.all(rows.splice(0, 20).map((row) => client.execute(insert, row, { prepare: true, consistency })))
  }
  const expected = {
    "SELECT id FROM ks.queue WHERE status = 'new' LIMIT 10": [598, 599],
    "SELECT total FROM ks.teams ORDER BY total DESC LIMIT 2": [898, 896],
    "SELECT sum(id) FROM ks.jobs WHERE team = 7": [314],
    "SELECT team FROM ks.jobs WHERE id = 301": [1],
  }
  return async () => {
    for (const host of client.hosts.values()) {
      for (const [query, values] of Object.entries(expected)) {
        const { rows } = await client.execute(query, [], { host, consistency })
        expect(
          rows.map((row) => Number(row.get(0))),
          query,
        ).toEqual(values)
      }
      // After one search for each shard of the index, a node answers in one local pass.
      for (let team = 0; team < 70; team++) {
        const options = { host, consistency: types.consistencies.one }
        const { rows } = await client.execute(`SELECT id FROM ks.jobs WHERE team = ${team}`, [], options)
        expect(rows.map(({ id }) => id).sort((a, b) => a - b)).toEqual([team, team + 300])
      }
    }
  }
}

/**
 * Creates a view on a schedule, one with stages and null keys, and one with totals.
 * Returns a function that writes through each coordinator, and reads the result through all.
 */
export async function createChangingViews(client: Client): Promise<() => Promise<void>> {
  const consistency = types.consistencies.all
  await client.execute("CREATE TABLE ks.sales (id int PRIMARY KEY, shop int, amount int)")
  await client.execute(
    "CREATE MATERIALIZED VIEW ks.tally AS SELECT count(*) FROM ks.sales WITH refresh = {'every': '5s'}",
  )
  const rankings = [
    { name: "best", options: "" },
    { name: "best_totals", options: "AND aggregation = 'totals'" },
  ]
  for (const { name, options } of rankings)
    await client.execute(`CREATE MATERIALIZED VIEW ks.${name} AS SELECT shop, sum(amount)::int AS total FROM ks.sales
      GROUP BY shop ORDER BY total DESC LIMIT 2 WITH semantics = 'sql' ${options}`)
  const totals = new Map<number | null, number>()
  let count = 0
  return async () => {
    for (const writer of client.hosts.values()) {
      const [shop, amount] = [count % 4 || null, 2 ** count]
      const options = { host: writer, consistency }
      await client.execute(
        `INSERT INTO ks.sales (id, shop, amount) VALUES (${count++}, ${shop}, ${amount})`,
        [],
        options,
      )
      totals.set(shop, (totals.get(shop) ?? 0) + amount)
      for (const { name } of rankings) {
        await client.execute(`WAIT FOR VIEW ks.${name} USING TIMEOUT 80s`, [], { ...options, readTimeout: 90_000 })
        for (const host of client.hosts.values()) {
          const { rows } = await client.execute(`SELECT shop, total FROM ks.${name}`, [], { host })
          expect(rows.map((row) => row.values())).toEqual([...totals].sort((a, b) => b[1] - a[1]).slice(0, 2))
        }
      }
    }
    const tally = async (): Promise<number> =>
      Number((await client.execute("SELECT count FROM ks.tally")).first()?.get(0))
    await expect.poll(tally, { timeout: 120_000, interval: 200 }).toBe(count)
  }
}
