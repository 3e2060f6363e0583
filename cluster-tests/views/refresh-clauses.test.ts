// Oracle's clauses in CREATE and ALTER, and the schedules that they stand for.
import { expect, test } from "vitest"
import { SchemaSandbox } from "../../cql/schema/testing-schema.ts"
import { maintenanceTexts } from "../../cql/views/stored/maintenance.ts"
import { nextRefreshSeconds } from "../../data/views/refresh-times.ts"
import type { ViewSchedule } from "../../data/schema/view-descriptor.ts"
import { maintenanceOf } from "../../data/views/view-maintenance.ts"

const ALTER = "ALTER MATERIALIZED VIEW v"

/** Its clock shows Tuesday, 2023-11-14 22:13:20. Its views record no release, like those of 0.5.0. */
function sandbox(): SchemaSandbox {
  const box = new SchemaSandbox()
  box.functions = { ...box.functions, hasViewExtensions: true }
  box.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  box.run("CREATE TABLE t (p int PRIMARY KEY, a int)")
  box.run("CREATE MATERIALIZED VIEW v AS SELECT a, count(*) FROM t GROUP BY a HAVING count(*) > 1")
  return box
}

test.each([
  ["REFRESH NEXT SYSDATE+30/(24*60)", "14T22:43 14T23:13"],
  ["REFRESH NEXT TRUNC(SYSDATE + 1) + 2/24", "15T02:00 16T02:00"],
  ["REFRESH NEXT TRUNC(SYSDATE) + 3", "17T00:00 20T00:00"],
  ["REFRESH NEXT TRUNC(SYSDATE, 'HH') + INTERVAL '65' MINUTE", "14T23:05 15T00:05"],
  ["REFRESH START WITH ROUND(SYSDATE) + 9/24 NEXT NEXT_DAY(TRUNC(SYSDATE), 'FRI') + 18/24", "15T09:00 17T18:00"],
  ["REFRESH START WITH TRUNC(SYSDATE + 1) + 2/24 NEXT TRUNC(SYSDATE, 'HH') + 1", "15T02:00 16T02:00"],
  ["REFRESH NEXT TRUNC(SYSDATE, 'HH') + 1", "15T22:00 16T22:00"],
  ["REFRESH NEXT TRUNC(SYSDATE, 'MI') + 6/24", "15T04:13 15T10:13"],
  ["REFRESH NEXT NEXT_DAY(ROUND(SYSDATE, 'HH'), 'FRI')", "17T22:00 24T22:00"],
  ["WITH refresh = {'on': 'Tuesday', 'at': '23:30'}", "14T23:30 21T23:30"],
  ["WITH refresh = {'every': '6h', 'at': '13:00'}", "15T01:00 15T07:00"],
])("%s is due at %s, also as DESCRIBE prints it", (clause, times) => {
  const box = sandbox()
  box.run(`${ALTER} ${clause}`)
  const schedule = maintenanceOf(box.table("v")).refresh as ViewSchedule
  const first = nextRefreshSeconds(schedule, box.nowMicros / 1e6)
  const due = [first, nextRefreshSeconds(schedule, first + 1)]
  expect(due.map((seconds) => new Date(seconds * 1000).toISOString().slice(8, 16)).join(" ")).toBe(times)
  box.nowMicros += 1e12
  expect(box.run(`${ALTER} WITH ${maintenanceTexts(box.table("v")).join(" AND ")}`).event).toBeNull()
})

test.each([
  ["REFRESH NEXT TRUNC(SYSDATE) + 2/24", "fixed period"],
  ["REFRESH NEXT TRUNC(SYSDATE, 'MM') + 32", "fixed period"],
  ["REFRESH NEXT SYSDATE + 1/0", "fixed period"],
  ["WITH refresh = {'at': '24:00'}", "a time of day"],
  ["WITH refresh = {'every': '5h', 'at': '1:00'}", "divides a day"],
  ["WITH refresh = {'every': '1d', 'on': 'mon'}", "whole weeks"],
  ["WITH refresh = {'every': '1d', 'start': '2030-02-30 00:00'}", "a time in UTC"],
  ["STORAGE (INITIAL 1M", "expecting ')'"],
])("%s is refused", (clause, message) => {
  expect(() => sandbox().run(`${ALTER} ${clause}`)).toThrow(message)
})

test("ALTER changes what its clauses name", () => {
  const box = sandbox()
  for (const [clause, options] of [
    ["REFRESH ON COMMIT", "synchronous_updates = true"],
    ["REFRESH COMPLETE WITH ROWID", "synchronous_updates = true"],
    ["REFRESH NEXT TRUNC(SYSDATE) + 1", "refresh = {'every': '1d', 'at': '00:00'}"],
    ["REFRESH ON DEMAND ENABLE QUERY REWRITE", "query_rewrite = true,refresh = 'on_demand'"],
    ["DISABLE QUERY REWRITE WITH refresh = 'immediate'", ""],
  ]) {
    box.run(`${ALTER} ${clause}`)
    expect(maintenanceTexts(box.table("v")).join()).toBe(options)
  }
})

test("storage clauses and logs only cause a warning", () => {
  const box = sandbox()
  const clauses = "TABLESPACE fast STORAGE (INITIAL 8M NEXT 64K) PARALLEL 2 REFRESH WITH PRIMARY KEY"
  expect(box.run(`CREATE MATERIALIZED VIEW log ${clauses} AS SELECT * FROM t`).warnings).toEqual([
    "Ignored clauses that materialized view 'log' does not need: TABLESPACE, STORAGE, PARALLEL, WITH PRIMARY KEY",
  ])
  const log = "MATERIALIZED VIEW LOG ON"
  for (const text of [`CREATE ${log} t NOLOGGING WITH SEQUENCE, ROWID (a) INCLUDING NEW VALUES`, `DROP ${log} ks.t;`])
    expect(box.run(text)).toMatchObject({ event: null, warnings: [expect.stringContaining("is not needed")] })
  expect(() => box.run(`CREATE ${log} none`)).toThrow("does not exist")
  expect(() => box.run(`CREATE ${log} t DROP TABLE t`)).toThrow("no viable alternative")
  box.functions = { ...box.functions, hasViewExtensions: false }
  for (const text of [`CREATE ${log} t`, `${ALTER} PARALLEL`]) expect(() => box.run(text)).toThrow("line 1:")
})
