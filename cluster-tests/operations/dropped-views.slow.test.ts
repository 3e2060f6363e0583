import { expect, test, vi } from "vitest"
import { operate, run, startMembers } from "../simulated/members.ts"
import { askParts } from "../simulated/commands.ts"

test.for(["snapshot", "compact", "verify", "cleanup", "upgradesstables"])(
  "%s passes over a view that is dropped meanwhile",
  async (verb) => {
    const cluster = await startMembers({ seed: 1, nodes: 1, factor: 1, rows: 5 })
    await run(
      cluster,
      1,
      "CREATE MATERIALIZED VIEW ks.z AS SELECT v, k FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)",
    )
    const { jobs } = cluster.node(1).parts.ports
    const [runJob, dropped] = [jobs.run.bind(jobs), Promise.withResolvers<void>()]
    vi.spyOn(jobs, "run").mockImplementation((...job) => dropped.promise.then(() => runJob(...job)))
    const command = askParts(cluster.node(1).parts, verb, new URLSearchParams("keyspace=ks"))
    await cluster.sleep(100)
    for (const view of ["by_v", "z"]) await run(cluster, 1, `DROP MATERIALIZED VIEW ks.${view}`)
    dropped.resolve()
    await expect(cluster.wait(command)).resolves.toBeDefined()
    const { snapshots } = await operate(cluster, 1, "listsnapshots")
    expect(snapshots).toMatchObject(verb === "snapshot" ? [{ table: "t" }] : [])
  },
)
