// The standalone executable, with no Node.js on the path.
import { execFileSync } from "node:child_process"
import { statSync } from "node:fs"
import { expect, onTestFinished, test } from "vitest"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { inForeground } from "../processes/foreground.ts"
import { temporaryDirectory } from "../processes/launcher.ts"

test("the executable starts a cluster, reports it in one line, and includes workers, functions and tools", async () => {
  const { path, remove } = temporaryDirectory()
  onTestFinished(remove)
  const file = `${path}/belvedere`
  execFileSync("npm", ["run", "standalone", "--", file], { cwd: `${import.meta.dirname}/../..` })
  console.log(`reported: the standalone file has ${statSync(file).size} bytes`)
  expect(statSync(file).size).toBeLessThanOrEqual(150e6)
  const bare = { cwd: path, env: { HOME: path, PATH: "" } }
  const cluster = await inForeground(
    file,
    ["start", "--empty", "--json", "--nodes", "2", "--first-address", FIRST_ADDRESS],
    /^\{.*\}$/m,
    bare,
  )
  expect((JSON.parse(cluster.ready) as { contactPoints: string[] }).contactPoints).toHaveLength(2)
  const run = (...args: string[]): string => execFileSync(file, args, { ...bare, encoding: "utf8" })
  run(
    "shell",
    FIRST_ADDRESS,
    "-e",
    `
    CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}; CREATE TABLE ks.t (k int PRIMARY KEY);
    CREATE FUNCTION ks.twice (n int) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return 2 * n;'; INSERT INTO ks.t (k) VALUES (21)`,
  )
  run("nodetool", "-h", FIRST_ADDRESS, "compact")
  expect(run("shell", FIRST_ADDRESS, "-e", "SELECT ks.twice(k) FROM ks.t")).toContain("42")
  expect(await cluster.stop()).toBe(0)
})
