import { existsSync, globSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs"
import { expect, onTestFinished, test } from "vitest"
import { readChanges } from "../../node/cdc/change-reader.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { inForeground } from "../processes/foreground.ts"
import { LAUNCHER, belvedere, temporaryDirectory } from "../processes/launcher.ts"

const FILL = `CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};
  CREATE TABLE k.t (id int PRIMARY KEY) WITH cdc = true; INSERT INTO k.t (id) VALUES (42)`

test.for([
  { what: "a node", nodes: "1", store: "data" },
  { what: "a machine", nodes: "2", store: "node?/data" },
  { what: "a node that was moved there", nodes: "1", store: "data", isMoved: true },
])("the volume in data_file_directories has all of $what", async ({ nodes, store, isMoved }) => {
  const { path, remove } = temporaryDirectory()
  onTestFinished(remove)
  const start = (parent: string, ...more: string[]) => {
    writeFileSync(`${path}/cassandra.yaml`, `data_file_directories: [${path}/${parent}/data]`)
    const args = ["--config", `${path}/cassandra.yaml`, "--address", FIRST_ADDRESS, "--admin-address", FIRST_ADDRESS]
    return inForeground(
      process.execPath,
      [LAUNCHER, "node", ...args, "--begin", "--nodes", nodes, ...more],
      /Startup complete/,
    )
  }
  const first = await start("old", ...(isMoved ? ["--data", `${path}/old`] : []))
  await belvedere("shell", FIRST_ADDRESS, "-e", FILL)
  await first.stop()
  expect(existsSync(`${path}/old/identity`)).toBe(isMoved === true)
  for (const name of isMoved ? readdirSync(`${path}/old`) : [])
    if (name !== "data") renameSync(`${path}/old/${name}`, `${path}/old/data/${name}`)
  mkdirSync(`${path}/new`)
  renameSync(`${path}/old/data`, `${path}/new/data`)
  for (const log of globSync(`${path}/new/**/commitlog`)) rmSync(log, { recursive: true })
  await start("new")
  expect((await belvedere("shell", FIRST_ADDRESS, "-e", "SELECT * FROM k.t")).out).toContain("42")
  expect(await Array.fromAsync(readChanges(`${path}/new`))).toHaveLength(1)
  const [file] = ["1", "2"].flatMap((node) => globSync(`${path}/new/${store.replace("?", node)}/tables/1000/*.sst`))
  expect((await belvedere("sstabledump", file!)).out).toContain('"42"')
})
