// Follows the timers of a row, and compares the result with an evaluation every ten minutes.
import { expect, test } from "vitest"
import { SchemaSandbox } from "../../../cql/schema/testing-schema.ts"
import { Buffer } from "../../../runtime/pure.ts"
import { ClockColumns } from "./clock-columns.ts"

const HOUR_MS = 3_600_000
const [FROM_MS, UNTIL_MS] = [Date.UTC(2025, 2, 28), Date.UTC(2025, 3, 2)]

test.for([
  "at > now() - 1mo",
  "at > now() - 3h - 1mo",
  "at > -1mo + (now() + 7h)",
  "at > now() - n * 1h - 1mo",
  "at > now() - 3h - (n - 4) * 1mo",
  "at > date_trunc('hour', now() - 3h) - 1mo",
  "at > now() - 3h + 1mo - 9h - 2mo",
  "at > (now() AT TIME ZONE 'Europe/Berlin') - 5h - 1mo",
  "at > (now() - 19h - 1mo) AT TIME ZONE 'Asia/Kolkata'",
  "at::time > now()::time + 3h",
  "at::time > now()::time - n * 1h",
  "at::time - (now() - at) > time '03:00'",
])("no change is missed: %s", (condition) => {
  const sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions: true }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TABLE e (id int PRIMARY KEY, at timestamp, n int)")
  sandbox.run(`CREATE MATERIALIZED VIEW v AS SELECT * FROM e WHERE ${condition}`)
  const source = sandbox.schema.tableById(sandbox.table("v$1").id)!
  const clock = new ClockColumns(source, ["at", "n"], (error) => expect.fail(String(error)))
  for (let hours = 0.3; hours < 30; hours += 2) {
    const all = [Buffer.alloc(8), Buffer.of(0, 0, 0, 5)]
    all[0]!.writeBigInt64BE(BigInt(Date.UTC(2025, 1, 28) + Math.round(hours * HOUR_MS)))
    const isIn = (ms: number): boolean => clock.apply({ all }, ms) !== null
    let [isStored, timerMs, timers] = [false, FROM_MS, 0]
    for (let ms = FROM_MS; ms < UNTIL_MS; ms += HOUR_MS / 6) {
      for (; timerMs <= ms; timerMs = Math.min(clock.nextChangeMs(all, timerMs), timerMs + 24 * HOUR_MS)) {
        isStored = isIn(timerMs)
        expect(++timers).toBeLessThan(20)
      }
      if (isStored !== isIn(ms)) expect.fail(`row ${hours} is wrong at ${new Date(ms).toISOString()}`)
    }
  }
})
