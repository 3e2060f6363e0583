// What a new user sees of a local cluster: the dialect that it remembers, and the load before the first flush.
import { expect, onTestFinished, test } from "vitest"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { inForeground } from "../processes/foreground.ts"
import { belvedere, temporaryDirectory } from "../processes/launcher.ts"

function starter() {
  const { path, remove } = temporaryDirectory()
  onTestFinished(remove)
  const args = ["node/launch.mjs", "start", "--empty", "--nodes", "1", "--first-address", FIRST_ADDRESS, "--data", path]
  return (...options: string[]) => inForeground(process.execPath, [...args, ...options], /^[^]*Cluster is ready/)
}

test("a start that reuses the last dialect says so", async () => {
  const start = starter()
  const outputs: string[] = []
  for (const options of [["--dialect", "scylla"], [], ["--", "--dialect=cassandra-5"]]) {
    const running = await start(...options)
    outputs.push(running.ready)
    await running.stop()
  }
  expect(outputs.map((output) => output.includes("dialect scylla"))).toEqual([false, true, false])
})

test("the load includes writes that are not flushed", async () => {
  await starter()()
  const script = `CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};
    CREATE TABLE ks.t (k int PRIMARY KEY, v text); INSERT INTO ks.t (k, v) VALUES (1, '${"x".repeat(100_000)}')`
  expect(await belvedere("shell", FIRST_ADDRESS, "-e", script)).toMatchObject({ code: 0 })
  for (const report of ["status", "info"]) {
    const { out } = await belvedere("nodetool", "-h", FIRST_ADDRESS, report, "--format", "json")
    expect(Number(/"loadBytes": ?(\d+)/.exec(out)![1]), report).toBeGreaterThan(100_000)
  }
})
