// Writes a random history to real Cassandra, imports its snapshots, and compares values, write times and TTLs.
//
//   node cluster-tests/sstables/oracle.ts [--seed N] [--nodes N] [--tables N] [--writes N] [--format big|bti]
//
// With --keep DIRECTORY, Cassandra's files and answers stay there, and a later run uses them without Cassandra.
// --save FORMAT stores them in testdata/, whose recordings have --tables 8 --writes 20.
// CASSANDRA_VERSION and CASSANDRA_JAVA choose the release, as oracle/cassandra.ts describes.
import { equal } from "node:assert/strict"
import { existsSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { CASSANDRA_MAJOR } from "../oracle/cassandra.ts"
import { FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"
import { belvedere, temporaryDirectory } from "../processes/launcher.ts"
import { type Answers, assertAnswers } from "./answers.ts"
import { randomHistory } from "./random-history.ts"
import { SNAPSHOT, record } from "./record.ts"
import { saveRecording } from "./recordings.ts"

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: String(Date.now() % 1_000_000) },
    nodes: { type: "string", default: "1" },
    tables: { type: "string", default: "32" },
    writes: { type: "string", default: "40" },
    format: { type: "string", default: "bti" },
    keep: { type: "string" },
    save: { type: "string" },
  },
})
const nodes = Number(values.nodes)
const temporary = temporaryDirectory()
const directory = values.keep ?? temporary.path
const answers = join(directory, "answers.json")
try {
  if (!existsSync(answers)) {
    console.log(`--seed ${values.seed}`)
    const random = new SimulatedRandom(Number(values.seed))
    const history = randomHistory(random, CASSANDRA_MAJOR, Number(values.tables), Number(values.writes))
    await record(history, nodes, values.format, directory)
  }
  if (values.save !== undefined) saveRecording(directory, values.save)
  const cluster = await startCluster({ nodes })
  try {
    const { code, error } = await belvedere(
      "import",
      "--sstables",
      directory,
      "--snapshot",
      SNAPSHOT,
      "--require-complete",
      "--to",
      FIRST_ADDRESS,
    )
    equal(code, 0, error)
    const rows = await assertAnswers(FIRST_ADDRESS, JSON.parse(readFileSync(answers, "utf8")) as Answers)
    console.log(`${rows} rows are equal, with their write times and TTLs`)
  } finally {
    await cluster.stop()
  }
} finally {
  temporary.remove()
}
