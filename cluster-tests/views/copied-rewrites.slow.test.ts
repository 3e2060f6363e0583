// The same view decides a query's meaning in a copy of the keyspace. In each case that is z, although a sorts first.
import { describe, expect, test } from "vitest"
import { restoreBackup } from "../../cli/backup/restore-backup.ts"
import { takeBackup } from "../../cli/backup/take-backup.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { rewriteOrderOf } from "../../data/views/rewrite-order.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { filesIn, writeFiles } from "../recovery/generated/file-faults.ts"
import { askParts, commandPorts } from "../simulated/commands.ts"
import { ViewSession } from "../simulated/view-session.ts"
import { create, forgetOrder, start } from "./rewrite-session.ts"

const means = (from: string): string => `SELECT a, avg(b) AS m FROM ${from} GROUP BY a`

/** A query on the view s is computed. There, only the recorded order shows which view is first. */
async function expectZFirst(session: ViewSession, keyspace: string, from: string): Promise<void> {
  for (const view of ["s", "z", "a"]) await session.run(`WAIT FOR VIEW ${keyspace}.${view}`)
  const query = `SELECT x.a, avg(x.b) FROM ${keyspace}.${from} x GROUP BY x.a`
  const { metadata } = await session.run(query, { consistency: CONSISTENCY.one })
  const orderOf = (name: string): number => rewriteOrderOf(session.cluster.table(keyspace, name))
  if (from === "s") expect(orderOf("z")).toBeLessThan(orderOf("a"))
  else expect(metadata!.columns[0]!.table).toBe("z")
}

function operatorOf({ cluster }: ViewSession) {
  const disk = cluster.simulation.disk(99)
  const send = (...request: [string, URLSearchParams, Buffer?]) => askParts(cluster.node(1).parts, ...request)
  return { disk, ports: commandPorts(disk, cluster.simulation.clock), target: { host: "1", port: "7199", send } }
}

describe.each([
  { name: "a recorded order", from: "t", isRecorded: true },
  { name: "a source that got the option last", from: "s", isRecorded: true },
  { name: "no recorded order", from: "t", isRecorded: false },
])("$name", ({ from, isRecorded }) => {
  test.each(["DESCRIBE", "a restore", "a restore under another name"])("%s", async (way) => {
    const source = await start()
    await source.run("CREATE MATERIALIZED VIEW s AS SELECT * FROM t PRIMARY KEY (b, p)")
    await create(source, means(from), isRecorded ? "" : "REFRESH ON COMMIT", "z")
    await create(source, means(from), "", "a")
    await source.run("ALTER MATERIALIZED VIEW s ENABLE QUERY REWRITE")
    if (!isRecorded) await forgetOrder(source)
    await expectZFirst(source, "k", from)
    const described = await source.rows("DESCRIBE KEYSPACE k")
    const old = operatorOf(source)
    await source.cluster.wait(takeBackup([old.target], "b", old.ports))

    const configure = () => ({ hasViewExtensions: true })
    const copy = new ViewSession(await SimulatedCluster.start({ seed: 2, nodes: 1, configure }))
    const toKeyspace = way === "a restore under another name" ? "other" : "k"
    if (way === "DESCRIBE") for (const row of described) await copy.run(String(row["create_statement"]))
    else {
      const { disk, ports, target } = operatorOf(copy)
      const part = toKeyspace === "k" ? null : { keyspace: "k", table: null, toKeyspace, toTable: null, isMerge: false }
      writeFiles(disk, "b", filesIn(old.disk, "b"))
      await copy.cluster.wait(restoreBackup(target, "b", null, [target], part, { ports }))
    }
    await expectZFirst(copy, toKeyspace, from)
  })
})
