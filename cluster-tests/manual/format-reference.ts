// Tabulates the format versions of all releases. Those of earlier releases are recorded here. The
// current ones are read from the sources, so a new format or version cannot be left out of the manual.
import { globSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { table } from "./markdown.ts"

const ROOT = join(import.meta.dirname, "../..")
const read = (file: string): string => readFileSync(join(ROOT, file), "utf8")

const EARLIER_RELEASES = ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0"]
const RELEASES = [...EARLIER_RELEASES, (JSON.parse(read("package.json")) as { version: string }).version]

/** `earlier` has the highest version that each of EARLIER_RELEASES writes, or 0 if it lacks the format. */
const FORMATS: readonly (readonly [name: string, file: string, earlier: readonly number[]])[] = [
  ["Node identity", "node/support/identity.ts", [1, 2, 5, 6, 7, 8, 10, 11, 12]],
  ["Storage directory", "storage/directory/data-directory.ts", [1, 1, 1, 1, 1, 1, 1, 1, 1]],
  ["Manifest", "storage/directory/manifest.ts", [3, 4, 4, 4, 5, 5, 5, 5, 5]],
  ["SSTable", "storage/sstable/sstable-format.ts", [2, 3, 3, 3, 3, 3, 4, 4, 4]],
  ["Commit log", "storage/log/commit-log-format.ts", [2, 2, 2, 2, 2, 2, 2, 2, 2]],
  ["Mutation", "data/rows/mutation.ts", [1, 1, 1, 1, 1, 1, 1, 1, 1]],
  ["Snapshot", "storage/directory/snapshots.ts", [1, 1, 1, 1, 1, 1, 2, 2, 2]],
  ["State file", "node/support/state-file.ts", [1, 1, 1, 1, 1, 1, 1, 1, 1]],
  ["Hints", "coordinator/hints/hint-file.ts", [1, 1, 1, 1, 1, 1, 1, 1, 2]],
  ["Metadata log", "node/raft/log-file.ts", [0, 1, 1, 1, 1, 1, 1, 1, 1]],
  ["Change log", "node/cdc/change-segment.ts", [0, 1, 1, 1, 1, 1, 1, 1, 1]],
  ["Pending view update", "coordinator/views/entries/obligation.ts", [2, 2, 2, 2, 2, 2, 2, 2, 2]],
  ["View checkpoint", "coordinator/views/restart-checkpoint.ts", [0, 0, 0, 0, 1, 1, 1, 1, 1]],
  ["Commit record of a transaction", "coordinator/transactions/commit-record.ts", [0, 0, 0, 1, 1, 1, 1, 1, 1]],
  ["Backup", "node/admin/backup-manifest.ts", [0, 1, 5, 6, 7, 9, 10, 11, 11]],
  ["Backup in S3", "cli/backup/s3/format.ts", [0, 0, 0, 1, 1, 1, 1, 1, 1]],
  ["Internode frame", "runtime/real/network-frame.ts", [1, 1, 1, 1, 1, 1, 1, 1, 1]],
  ["Transport", "runtime/real/network-handshake.ts", [1, 4, 4, 4, 4, 4, 4, 4, 5]],
  ["View messages", "coordinator/views/outbox/delivery.ts", [2, 2, 2, 2, 2, 2, 2, 2, 2]],
  ["Native protocol", "cql/protocol/version.ts", [5, 5, 5, 5, 5, 5, 5, 5, 5]],
  ["Paging state", "cql/select/run/paging-state.ts", [1, 1, 1, 2, 2, 2, 2, 2, 2]],
  ["DESCRIBE paging state", "cql/describe/describe-paging.ts", [1, 1, 1, 1, 1, 1, 1, 1, 1]],
  ["SUBSCRIBE paging state", "cql/subscribe/change-pages.ts", [0, 0, 1, 1, 1, 1, 1, 1, 1]],
  [
    "Encrypted paging state",
    "coordinator/statements/sealed-paging-state.ts",
    [0, 0, 128, 128, 128, 128, 128, 128, 128],
  ],
  ["Progress of an import", "cli/import/state-file.ts", [0, 0, 1, 1, 1, 1, 1, 1, 1]],
  ["Fault schedule", "cli/chaos/schedule/schedule.ts", [0, 0, 1, 1, 1, 1, 1, 1, 1]],
  ["Recorded requests", "node/recording/request-record.ts", [0, 0, 1, 1, 1, 1, 1, 1, 1]],
  ["Saved query of the console", "console/query/stored-query.ts", [0, 0, 0, 1, 1, 1, 1, 1, 1]],
  ["History of a pod", "node/kubernetes/pod-history.ts", [0, 0, 0, 1, 1, 1, 1, 1, 1]],
]

const VERSION_CONSTANT = /^(?:export )?const (?!MAX_)\w*(?:VERSION|FORMAT)\w* = (\d+)$/gm
const SOURCES = "{cli,console,coordinator,cql,data,node,runtime,storage}/**/*.ts"

/** Returns the paragraphs of the page. */
export function formatReference(): string[] {
  const formats = FORMATS.map(([name, file, earlier]) => {
    const current = versionsIn(file)
    if (current.length === 0) throw new Error(`${file} has no version constant`)
    if (earlier.length !== EARLIER_RELEASES.length) throw new Error(`${name} needs a version for each earlier release`)
    return [`[${name}](../../${file})`, ...[...earlier, Math.max(...current)].map((each) => String(each || "none"))]
  })
  return table(["Format", ...RELEASES], formats)
}

/** Returns the source files that declare a version, but have no row in the table. */
export function unlistedFormats(): string[] {
  return globSync(SOURCES, { cwd: ROOT, exclude: ["**/*.test.ts"] })
    .filter((file) => !FORMATS.some(([, listed]) => join(listed) === file))
    .filter((file) => versionsIn(file).length > 0)
}

function versionsIn(file: string): number[] {
  return [...read(file).matchAll(VERSION_CONSTANT)].map(([, version]) => Number(version))
}
