// `import --sstables` and `start --sstables`, with real nodes and a real S3 server.
import { join } from "node:path"
import { expect, onTestFinished, test } from "vitest"
import { forEachLimited } from "../../cli/client/concurrency.ts"
import { FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"
import { belvedere, launch, temporaryDirectory } from "../processes/launcher.ts"
import { S3Server } from "../s3/server.ts"
import { assertAnswers } from "./answers.ts"
import { type Files, asDataDirectory, asMedusaBackup, recording, without, writeFiles } from "./recordings.ts"

const { files, answers } = recording("nb")
/** The other tables have TTLs, which run out one day. */
const LASTING = Object.fromEntries(Object.entries(answers).filter(([query]) => /^SELECT \*|FROM counter/.test(query)))
const IMPORT = ["import", "--to", FIRST_ADDRESS, "--sstables"]
const DAMAGED_PATH = [...files.keys()].find((path) => /plain7.*Data/.test(path))!
const DAMAGED = new Map(files).set(DAMAGED_PATH, files.get(DAMAGED_PATH)!.subarray(0, -1))

function directoryOf(content: Files): string {
  const directory = temporaryDirectory()
  onTestFinished(() => directory.remove())
  writeFiles(directory.path, content)
  return directory.path
}

async function fails(message: string, ...args: string[]): Promise<void> {
  expect(await belvedere(...args)).toMatchObject({ code: 2, error: expect.stringContaining(message) })
}

test("an import stops at a damaged file, continues once it is replaced, and repeats only with --merge", async () => {
  const cluster = await startCluster({ nodes: 1 })
  onTestFinished(() => cluster.stop())
  await fails("has no schema", ...IMPORT, directoryOf(without(asDataDirectory(files), /system_schema/)))
  const { files: clusters } = recording("clusters")
  const part = directoryOf(without(clusters, /^(?!nodes\/node[12])/))
  await fails("50 % of the ring has no proved replica of shop.t", ...IMPORT, part, "--require-complete")
  expect(await belvedere(...IMPORT, part)).toMatchObject({ code: 0, out: expect.stringMatching(/not proved complete/) })
  expect(
    await belvedere(...IMPORT, directoryOf(without(clusters, /^medusa/)), "--require-complete", "--merge"),
  ).toMatchObject({ code: 0, out: expect.stringMatching(/Loaded 100 rows.*\nThe files are complete/) })
  const directory = directoryOf(DAMAGED)
  // The rows are not read, so their damage goes unnoticed.
  expect(await belvedere(...IMPORT, directory, "--schema-only")).toMatchObject({ code: 0 })
  await fails(DAMAGED_PATH, ...IMPORT, directory)
  writeFiles(directory, files)
  expect(await belvedere(...IMPORT, directory)).toMatchObject({ code: 0 })
  await assertAnswers(FIRST_ADDRESS, LASTING)
  await fails("--merge", ...IMPORT, directory)
  expect(await belvedere(...IMPORT, directory, "--merge")).toMatchObject({ code: 0 })
  await assertAnswers(FIRST_ADDRESS, LASTING)
})

test("a Medusa backup loads from S3", async () => {
  const server = new S3Server()
  onTestFinished(() => server.stop())
  await server.start()
  const cluster = await startCluster({ nodes: 1 })
  onTestFinished(() => cluster.stop())
  const store = await server.store("s3://test/medusa")
  await forEachLimited([...asMedusaBackup(files, "monday")], 8, ([key, content]) => store.put(key, content))
  expect(await server.run([...IMPORT, "s3://test/medusa"])).toMatchObject({ code: 0 })
  await assertAnswers(FIRST_ADDRESS, LASTING)
})

test("start continues a failed import, and does not repeat a finished one", async () => {
  const [directory, data] = [directoryOf(DAMAGED), join(directoryOf(new Map()), "data")]
  const start = (...more: string[]) =>
    launch("belvedere start", data, FIRST_ADDRESS, ["--nodes", "1", "--sstables", directory, ...more])
  await expect(start("--require-complete")).rejects.toThrow("not proved complete")
  await expect(start()).rejects.toThrow(DAMAGED_PATH)
  for (const content of [files, DAMAGED]) {
    writeFiles(directory, content)
    const launched = await start()
    await assertAnswers(FIRST_ADDRESS, LASTING).finally(() => launched.process.kill())
    await launched.exit
  }
})

test("the options of the other source are rejected", async () => {
  await fails("--verify cannot be used with --sstables", ...IMPORT, ".", "--verify")
  await fails("--schema requires --sstables", "import", "--from", FIRST_ADDRESS, "--schema", "schema.cql")
})
