// Runs object mappers on shared addresses, and kills one node: `npm run test:clients`. The programs are mapper.py,
// mapper.ts and java/src/Mapper.java.
import { resolve } from "node:path"
import { afterAll, beforeAll, test } from "vitest"
import { type TestCluster, startCluster } from "../processes/cluster.ts"
import { type Command, buildJava, missing } from "./program-builds.ts"
import { runProgram } from "./program-run.ts"
import { PYTHON, installPython } from "./python.ts"

const SCHEMA = [
  "DROP KEYSPACE IF EXISTS library",
  "CREATE KEYSPACE library WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
  "CREATE TYPE library.edition (year int, publisher text)",
  "CREATE TABLE library.books (author text, title text, edition frozen<edition>, tags set<text>, PRIMARY KEY (author, title))",
  "CREATE MATERIALIZED VIEW library.books_by_title AS SELECT * FROM library.books WHERE title IS NOT NULL AND author IS NOT NULL PRIMARY KEY (title, author)",
]

/** The output expected from every mapper's program. */
const LINES = [
  "by author: Lavinia (2008, Harcourt), The Dispossessed (1974, Harper & Row)",
  "by title: Le Guin",
  "tags: myth, novel",
  "not inserted again: it is of 2008",
  "without a node: Cosmicomics (1965, Einaudi)",
  "left: The Dispossessed (1974, Harper & Row)",
]

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster({ nodes: 5, addresses: 3, hasDefaultTimeouts: true })
})
afterAll(() => cluster?.stop())

function mapper(
  name: string,
  tools: readonly string[],
  build: () => Promise<Command>,
  more: readonly string[] = [],
): void {
  test(name, async (context) => {
    const reason = missing(...tools)
    if (reason !== null) context.skip(reason)
    await runProgram(cluster, SCHEMA, await build(), [...LINES, ...more])
  })
}

mapper("Node.js: mapping.Mapper", [], async () => [process.execPath, resolve(import.meta.dirname, "mapper.ts")])
mapper(
  "Python: cqlengine",
  ["python3"],
  async () => {
    await installPython()
    return [PYTHON, resolve(import.meta.dirname, "mapper.py")]
  },
  ["lent: Lavinia for 14 days, renewed: True"],
)
mapper("Java: java-driver-mapper", ["java", "mvn"], async () => [...(await buildJava()), "Mapper"])
