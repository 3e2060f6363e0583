// Drivers close the connection after a protocol error, so a client that pages correctly must never get one.
import { expect, test } from "vitest"
import { ERROR_CODE } from "../../cql/errors.ts"
import { ViewSession } from "../simulated/view-session.ts"

const SUMS = "CREATE MATERIALIZED VIEW k.v AS SELECT b, sum(a) AS s FROM k.t GROUP BY b"

test.each([
  ["an index is dropped", "SELECT * FROM k.v WHERE s = 1", ["DROP INDEX k.by_s"]],
  ["a view is created again", "SELECT * FROM k.v", ["DROP INDEX k.by_s", "DROP MATERIALIZED VIEW k.v", SUMS]],
])("the next page is an invalid request after %s", async (_, query, changes) => {
  const session = await ViewSession.start(20, { nodes: 1 }, 1)
  for (const text of [SUMS, "CREATE INDEX by_s ON k.v (s)", "WAIT FOR VIEW k.v"]) await session.run(text)
  await session.cluster.sleep(5000)
  const { pagingState } = await session.run(query, { pageSize: 2 })
  for (const text of [...changes, "WAIT FOR VIEW k.v"]) await session.run(text)
  await expect(session.run(query, { pageSize: 2, pagingState })).rejects.toMatchObject({
    code: ERROR_CODE.invalid,
    message: expect.stringContaining("Invalid value for the paging state") as string,
  })
})
