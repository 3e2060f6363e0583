// Imports snapshots into another cluster, whose table has the same id and uuid but another history.
import { expect, test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { filesIn, writeFiles } from "../recovery/generated/file-faults.ts"
import { operate, run } from "../simulated/members.ts"

const FOLDER = "node1/data/snapshots"

async function start(seed: number, script: string): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start({ seed, nodes: 1 })
  await run(cluster, 1, "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  for (const text of script.split(";").filter((each) => each.trim() !== "")) await run(cluster, 1, text)
  return cluster
}

/** `edit` changes schema.cql before it is run. */
async function migrate(script: string, edit = (text: string) => text): Promise<SimulatedCluster> {
  const source = await start(1, script)
  await operate(source, 1, "snapshot", { keyspace: "ks", tag: "s" })
  const files = filesIn(source.simulation.disk(1), FOLDER)
  const target = await start(2, edit(String(files.get(`s/${source.table("ks", "t").id}/schema.cql`))))
  writeFiles(target.simulation.disk(1), FOLDER, files)
  await operate(target, 1, "import", { keyspace: "ks", table: "t", snapshot: "s" })
  return target
}

test("a column keeps its values after another was dropped", async () => {
  const cluster = await migrate(`CREATE TABLE ks.t (k int PRIMARY KEY, euros int); ALTER TABLE ks.t ADD cents int;
    INSERT INTO ks.t (k, euros, cents) VALUES (1, 12, 1200); ALTER TABLE ks.t DROP euros`)
  expect(await run(cluster, 1, "SELECT * FROM ks.t")).toEqual(["1 1200"])
})

test("dropped values stay away from a table that does not know the drop", async () => {
  const cluster = await migrate(
    `CREATE TABLE ks.t (k int PRIMARY KEY, v int); UPDATE ks.t SET v = 1 WHERE k = 1; ALTER TABLE ks.t DROP v;
    ALTER TABLE ks.t ADD v int; UPDATE ks.t SET v = 2 WHERE k = 2`,
    (text) => text.replaceAll(/ALTER.*/g, ""),
  )
  expect(await run(cluster, 1, "SELECT * FROM ks.t")).toEqual(["2 2"])
})

test.for([
  ["x int,\n    y int", "y int, x int"],
  ["((a, b))", "((b, a))"],
])("fields or keys in another order are refused: %j", async ([from, to]) => {
  const script = `CREATE TYPE ks.point (x int, y int); CREATE TABLE ks.t (a int, b int, p point, PRIMARY KEY ((a, b)))`
  await expect(migrate(script, (text) => text.replace(from!, to!))).rejects.toThrow("is not that of ks.t")
})

test("schema.cql creates nested types, those of dropped columns, and indexes, beside a type that exists", async () => {
  const point = "CREATE TYPE ks.point (x int);"
  const cluster = await migrate(
    `${point} CREATE TYPE ks.zone (p frozen<point>); CREATE TYPE ks.area (z list<frozen<zone>>); CREATE TYPE ks.old (x int);
    CREATE TABLE ks.t (k int PRIMARY KEY, a int, b int, m map<int, frozen<tuple<area>>>, o frozen<old>);
    CREATE INDEX ON ks.t (a); CREATE CUSTOM INDEX ON ks.t (b) USING 'StorageAttachedIndex';
    INSERT INTO ks.t (k, a, b) VALUES (1, 2, 3); ALTER TABLE ks.t DROP o; DROP TYPE ks.old`,
    (text) => point + text,
  )
  await cluster.sleep(1000)
  for (const where of ["a = 2", "b = 3"])
    expect(await run(cluster, 1, `SELECT k FROM ks.t WHERE ${where}`)).toEqual(["1"])
})

test("a column that was added again under a new id keeps its cells with old timestamps", async () => {
  const cluster = await migrate(`CREATE TABLE ks.t (k int, c int, v int, PRIMARY KEY (k, c)); CREATE INDEX ON ks.t (c);
    UPDATE ks.t SET v = 1 WHERE k = 1 AND c = 1; ALTER TABLE ks.t DROP v; ALTER TABLE ks.t ADD v int;
    UPDATE ks.t USING TIMESTAMP 5 SET v = 2 WHERE k = 2 AND c = 2`)
  expect(await run(cluster, 1, "SELECT * FROM ks.t")).toEqual(["2 2 2"])
})
