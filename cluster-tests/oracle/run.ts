// Compares Belvedere with a real Cassandra on the golden files:
//
//   node cluster-tests/oracle/run.ts [--at ADDRESS[:PORT]] [--write] [FILE.txt ...]
//
// Starts one Cassandra node (cassandra.ts). Every golden file that needs neither several nodes nor view extensions runs
// both there and on one simulated Belvedere node. Prints each statement whose rows, types, warnings, error codes or
// messages differ.
//
// CASSANDRA_VERSION selects the server, and with it the dialect and its files. A file of another dialect is compared
// only if it is named, and is never written.
//
// A case with `differs=ID` must differ, and differences.md explains why under that ID. A case with `apart=ID` is not run on
// Cassandra at all. Exits with 1 if anything else differs.
//
//   --at      uses a server that is already running, and drops all its keyspaces
//   --write   writes Cassandra's responses into the golden files, except where they are meant to differ
import { readFileSync } from "node:fs"
import { parseArgs } from "node:util"
import { type GoldenCase, type GoldenFile, goldenFiles, writeGoldenFile } from "../cql/golden-file.ts"
import { type GoldenRun, type StatementRun, outputOf, runGoldenFile } from "../cql/golden-run.ts"
import { SimulatedBackEnd } from "../cql/simulated-back-end.ts"
import { CASSANDRA_VERSION, Cassandra, ORACLE_DIALECT, ACCORD } from "./cassandra.ts"
import { comparable, withoutWarnings } from "./comparable.ts"
import { ServerBackEnd } from "./server-back-end.ts"

const ADDRESS = "127.0.0.200"

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { at: { type: "string" }, write: { type: "boolean" } },
})
const files = goldenFiles().filter(
  ({ name, cluster, dialect, hasViewExtensions }) =>
    !hasViewExtensions &&
    (cluster === null || cluster.nodes === 1) &&
    (positionals.length === 0 ? dialect === ORACLE_DIALECT : positionals.includes(name)),
)
const compatibility = readFileSync(new URL("../../docs/reference/differences.md", import.meta.url), "utf8")
const tally = { statements: 0, differing: 0, listed: 0 }

// Accord gets a server of its own, because it changes other responses, and its keyspaces cannot be dropped.
const serverOf = ({ name, cluster }: GoldenFile): string =>
  name === "accord.txt" ? "accord" : cluster?.logins === true ? "logins" : "plain"
for (const [server, some] of Map.groupBy(files, serverOf)) {
  const cassandra =
    values.at === undefined
      ? await Cassandra.start(ADDRESS, server === "logins", server === "accord" ? [ACCORD] : [])
      : null
  try {
    for (const file of some) await compareFile(file, values.at ?? ADDRESS)
  } finally {
    await cassandra?.stop()
  }
}
console.log(
  `Cassandra ${CASSANDRA_VERSION}: ${files.length} files, ${tally.statements} statements; ${tally.differing} differ, ${tally.listed} more as differences.md says`,
)
process.exitCode = tally.differing === 0 ? 0 : 1

async function compareFile(file: GoldenFile, address: string): Promise<void> {
  const ours = await runGoldenFile(
    file,
    await SimulatedBackEnd.start({
      dialect: ORACLE_DIALECT,
      seed: 1,
      nodes: 1,
      replicationFactor: 1,
      flushAfterWrites: false,
      logins: file.cluster?.logins === true,
    }),
  )
  const theirs = await onServer(file, address)
  file.cases.forEach((one, index) => compareCase(file, one, ours[index] ?? [], theirs[index] ?? []))
  if (values.write === true && file.dialect === ORACLE_DIALECT)
    writeGoldenFile(
      file,
      file.cases.map((one, index) =>
        one.arguments.has("differs") || one.arguments.has("apart")
          ? outputOf(ours[index] ?? [])
          : outputOf(theirs[index] ?? []),
      ),
    )
}

/** Runs the file on the real server. Cases marked `apart` are skipped, and have no results. */
async function onServer(file: GoldenFile, address: string): Promise<GoldenRun> {
  const common: GoldenFile = {
    ...file,
    cases: file.cases.map((one) => (one.arguments.has("apart") ? { ...one, command: "" } : one)),
  }
  const backEnd = await ServerBackEnd.start(address)
  try {
    const runs = await runGoldenFile(common, backEnd)
    return runs.map((one) => one.map(({ statement, lines }) => ({ statement, lines: withoutWarnings(lines) })))
  } finally {
    backEnd.end()
  }
}

function compareCase(
  file: GoldenFile,
  one: GoldenCase,
  ours: readonly StatementRun[],
  theirs: readonly StatementRun[],
): void {
  const differing = theirs.filter(
    ({ lines }, index) => comparable(lines).join("\n") !== comparable(ours[index]?.lines ?? []).join("\n"),
  )
  tally.statements += theirs.length
  const apart = one.arguments.get("apart")
  if (apart !== undefined) {
    if (!isListed(apart)) report(file, one, one.input, `differences.md has no \`${apart}\``)
    return
  }
  const id = one.arguments.get("differs")
  if (id === undefined) {
    tally.differing += differing.length
    for (const run of differing)
      report(file, one, run.statement, difference(ours[theirs.indexOf(run)]?.lines ?? [], run.lines))
    return
  }
  tally.listed += differing.length
  const problem = !isListed(id)
    ? `differences.md has no \`${id}\``
    : differing.length === 0
      ? "does not differ any more"
      : null
  if (problem === null) return
  tally.differing++
  report(file, one, one.input, problem)
}

function isListed(id: string): boolean {
  return compatibility.includes(`\`${id}\``)
}

function report(file: GoldenFile, one: GoldenCase, statement: string, what: string): void {
  console.log(`${file.name}:${one.line}\n${statement}\n${what}\n`)
}

/** Returns the lines that differ, marked as in a diff. */
function difference(ours: readonly string[], theirs: readonly string[]): string {
  const lines: string[] = []
  for (let at = 0; at < Math.max(theirs.length, ours.length); at++) {
    if (theirs[at] === ours[at]) continue
    if (ours[at] !== undefined) lines.push(`- Belvedere ${ours[at]}`)
    if (theirs[at] !== undefined) lines.push(`+ Cassandra ${theirs[at]}`)
  }
  return lines.join("\n")
}
