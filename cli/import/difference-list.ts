// The file that --diff writes and --correct reads. Each line is a JSON object: first `HEADER`, and then one
// `DifferingPartition` after another. Property names are part of the format.
//
// The list only says where to look. A correction reads both clusters again, so an outdated entry does no harm.
import { existsSync, statSync } from "node:fs"
import { open, rename, rm, writeFile } from "node:fs/promises"

export interface DifferingPartition {
  /** The qualified name. */
  readonly table: string
  /** The partition key and one of its differences, as messages show them. */
  readonly partition: string
  readonly difference: string
  /** The partition key, with each column in Base64. */
  readonly key: readonly string[]
  /** The identity of the pair of tables, which keeps the list from being applied to others. */
  readonly identity: string
}

const HEADER = JSON.stringify({ format: "belvedere-differences", version: 1 })
/** Bounds memory. More partitions could not be corrected during a short pause anyway. */
export const MAX_LISTED_PARTITIONS = 1_000_000

/** Rejects if the path cannot be written, or names another kind of file. A comparison may take hours to find that out. */
export async function checkListPath(path: string): Promise<void> {
  if (existsSync(path) && !(statSync(path).isFile() && statSync(path).size === 0)) await readDifferences(path)
  await writeFile(draftOf(path), "")
  await rm(draftOf(path))
}

export async function writeDifferences(path: string, partitions: readonly DifferingPartition[]): Promise<void> {
  function* lines(): Generator<string> {
    yield `${HEADER}\n`
    for (const partition of partitions) yield `${JSON.stringify(partition)}\n`
  }
  await writeFile(draftOf(path), lines(), { mode: 0o600, flush: true })
  await rename(draftOf(path), path)
}

/** Returns each partition once, because two concurrent corrections would both add to its counters. */
export async function readDifferences(path: string): Promise<DifferingPartition[]> {
  const notAList = new Error(`${path} is not a list from --diff. Name another file`)
  if (!statSync(path).isFile()) throw notAList
  const file = await open(path)
  const partitions = new Map<string, DifferingPartition>()
  let number = 0
  try {
    for await (const line of file.readLines()) {
      if (++number === 1 && line !== HEADER) throw notAList
      if (line === HEADER || line === "") continue
      const entry = parseEntry(line)
      if (entry === null) throw new Error(`Line ${number} of ${path} is damaged. Remove the file, and run --diff again`)
      partitions.set(`${entry.table} ${entry.key.join(" ")}`, entry)
    }
  } finally {
    await file.close()
  }
  if (number === 0) throw notAList
  return [...partitions.values()]
}

function parseEntry(line: string): DifferingPartition | null {
  try {
    const entry = JSON.parse(line) as DifferingPartition
    const hasKey = entry.key.every((value) => Buffer.from(value, "base64").toString("base64") === value)
    return hasKey && typeof entry.table === "string" && typeof entry.identity === "string" ? entry : null
  } catch {
    return null
  }
}

function draftOf(path: string): string {
  return `${path}.${process.pid}.tmp`
}
