// Compares Belvedere with a real Cassandra on generated statements (differential.ts):
//
//   node cluster-tests/oracle/generated.ts [--seed N] [--statements N] [--nodes 3] [--at ADDRESS[:PORT]] [--keep DIRECTORY] [--quick] [--record]
//
// Prints what differs, by kind, with the few statements that show it, and what COMPAT.md names, by name. Exits with 1 when
// anything differs that has no name.
//
//   --nodes   so many of ours; every SELECT is asked in pages of every size
//   --keep    Cassandra's answers are kept there by seed, and those that are there are not asked again
//   --quick   does not look for the fewest statements
//   --record  writes the answers to recorded.jsonl.gz, of each world up to the first that differs without a name:
//             recorded.test.ts asks the same of us, without Cassandra
import { parseArgs } from "node:util"
import { CASSANDRA_VERSION, Cassandra } from "./cassandra.ts"
import { compareServers, findText } from "./differential.ts"
import { type RecordedWorld, writeRecording } from "./recording.ts"

const ADDRESS = "127.0.0.200"

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    statements: { type: "string", default: "10000" },
    nodes: { type: "string", default: "1" },
    at: { type: "string" },
    keep: { type: "string" },
    quick: { type: "boolean", default: false },
    record: { type: "boolean", default: false },
  },
})
const worlds: RecordedWorld[] = []
let cassandra = values.at === undefined ? await Cassandra.startForOneClient(ADDRESS) : null

async function restart(): Promise<void> {
  console.log("Cassandra does not answer, and is started again\n")
  await cassandra?.stop()
  cassandra = await Cassandra.startForOneClient(ADDRESS)
}

try {
  const tally = await compareServers({
    seed: Number(values.seed),
    statements: Number(values.statements),
    nodes: Number(values.nodes),
    shrinks: !values.quick,
    other: { address: values.at ?? ADDRESS, restart: cassandra === null ? null : restart },
    directory: values.keep ?? null,
    onWorld: (seed, transcript) => void (values.record && worlds.push({ seed, transcript })),
    onFind: (find) => console.log(`${findText(find)}\n`),
  })
  const byCount = (counts: ReadonlyMap<string, number>): string =>
    [...counts]
      .toSorted(([, a], [, b]) => b - a)
      .map(([kind, count]) => `${String(count).padStart(7)} ${kind}\n`)
      .join("")
  console.log(
    `Cassandra ${CASSANDRA_VERSION}: ${tally.worlds} worlds, ${tally.statements} statements; ${tally.leftOut} left out, ${tally.parted} worlds ended early`,
  )
  console.log(
    `named in COMPAT.md:\n${byCount(tally.named)}otherwise different, ${tally.found.size} kinds:\n${byCount(tally.found)}`,
  )
  if (values.record) writeRecording(worlds)
  process.exitCode = tally.found.size === 0 ? 0 : 1
} finally {
  await cassandra?.stop()
}
