// Repeatedly kills one node under load with SIGKILL, and checks after each restart that no acknowledged write is lost.
// Environment variables: KILL_ROUNDS (3), SEED (1) and KILL_SYNC (commitlog_sync, periodic by default). The long tier
// runs hundreds of rounds.
//
// The clients are plain connections, because a driver that loses its server this often throws errors of its own.
import { afterAll, beforeAll, expect, test } from "vitest"
import { connectTo } from "../../bench/cql-connection.ts"
import type { Connection } from "../../cli/client/connection.ts"
import type { Result } from "../../cli/client/response.ts"
import { type TestCluster, startCluster } from "../processes/cluster.ts"
import { sampled } from "../tiers/sample.ts"

const ROUNDS = Number(process.env["KILL_ROUNDS"] ?? sampled(2, 3))
const SEED = Number(process.env["SEED"] ?? 1)
const SYNC = process.env["KILL_SYNC"] ?? "periodic"
const WRITERS = 32
const FILLING = "x".repeat(200)
let cluster: TestCluster

function connect(): Promise<Connection> {
  const { address, nativePort } = cluster.local.node(1)
  return connectTo(address, nativePort)
}

beforeAll(async () => {
  // Small memtables and commit log segments, so that kills also hit flushes, compactions and recycled segments.
  const nodeArguments = [
    "--memtable-space",
    "1",
    "--commitlog-segment-size",
    "1",
    "--commitlog-total-space",
    "16",
    "--commitlog-sync",
    SYNC,
  ]
  cluster = await startCluster({ nodes: 1, hasDefaultTimeouts: true, nodeArguments })
  const connection = await connect()
  await connection.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await connection.query("CREATE TABLE ks.t (id int PRIMARY KEY, a int, b text)")
  await connection.query(
    "CREATE MATERIALIZED VIEW ks.by_a AS SELECT * FROM ks.t WHERE a IS NOT NULL AND id IS NOT NULL PRIMARY KEY (a, id)",
  )
  connection.close()
})
afterAll(() => cluster?.stop())

test(
  `nothing acknowledged is missing after ${ROUNDS} rounds of kill -9`,
  async () => {
    /** For each id: the last acknowledged value, and (in `possible`) the unacknowledged values sent after it. */
    const acknowledged = new Map<number, number>()
    const possible = new Map<number, Set<number>>()
    let value = 0
    for (let round = 0; round < ROUNDS; round++) {
      let isStopping = false
      const writer = async (number: number): Promise<void> => {
        const connection = await connect()
        for (let count = 0; !isStopping; count++) {
          // Each writer has its own ids, so writes to one id are sequential.
          const id = number + WRITERS * ((SEED * 7 + count * 13) % 200)
          const next = ++value
          possible.set(id, (possible.get(id) ?? new Set()).add(next))
          try {
            await connection.query(`INSERT INTO ks.t (id, a, b) VALUES (${id}, ${next}, '${FILLING}')`)
          } catch {
            break
          }
          acknowledged.set(id, next)
          possible.set(id, new Set())
        }
        connection.close()
      }
      const before = value
      const writers = Promise.all(Array.from({ length: WRITERS }, (_, number) => writer(number)))
      const enough = 1000 + ((SEED * 31 + round * 977) % 4000)
      await cluster.until(
        "enough written",
        () => Promise.resolve(value - before),
        (count) => count > enough,
      )
      await cluster.kill(1)
      isStopping = true
      await writers
      await cluster.restart(1)
      await check(acknowledged, possible)
    }
  },
  600_000 + ROUNDS * 30_000,
)

async function check(
  acknowledged: ReadonlyMap<number, number>,
  possible: ReadonlyMap<number, ReadonlySet<number>>,
): Promise<void> {
  const connection = await connect()
  const base = pairs(await connection.query("SELECT id, a FROM ks.t"))
  const view = pairs(await connection.query("SELECT id, a FROM ks.by_a"))
  connection.close()
  const found = new Map(base)
  expect(found.size).toBe(base.length)
  const wrong: string[] = []
  for (const [id, value] of acknowledged) {
    const known = found.get(id) ?? null
    if (known !== value && (known === null || possible.get(id)?.has(known) !== true))
      wrong.push(`${id}: acknowledged ${value}, found ${known}`)
  }
  expect(wrong).toEqual([])
  expect(sorted(view)).toEqual(sorted(base))
}

function sorted(rows: readonly (readonly [number, number])[]): string[] {
  return rows.map(([id, a]) => `${id} ${a}`).toSorted()
}

function pairs({ rows }: Result): [number, number][] {
  return rows.map(([id, a]) => [id!.readInt32BE(), a!.readInt32BE()])
}
