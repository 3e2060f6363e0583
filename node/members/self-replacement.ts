// A node whose data must not be used takes its own place under a new host id, as a node with an empty disk would. Its old copy has
// forgotten votes, promises and writes, or has rows whose deletion is purged: repair would mend neither.
//
// 1. `supersede` writes a note that names the old host id, and the start ends.
// 2. The next start moves the node's files to `superseded-HOST-ID`, its identity last, and joins with `replace`.
//
// A crash at any point leaves a directory from which step 2 goes on. Nothing is deleted.
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import type { Disk } from "../../runtime/disk.ts"
import type { NodeConfig } from "../settings/config.ts"
import type { Identity } from "../support/identity.ts"
import {
  isStateFile,
  makeDurableDirectory,
  readStateFile,
  syncDirectory,
  writeStateFile,
} from "../support/state-file.ts"

const NOTE = "superseded"
/** What belongs to the host id, with all state files. The rest stays: logs, captured changes, an operator's files. */
const OWN_FILES = ["metadata", "metadata.log", "data", "hints"]

interface Note {
  readonly hostId: string
  /** Where the other members were. */
  readonly seeds: readonly string[]
}

/** The node is to be started once more. */
export class SupersededError extends Error {
  override readonly name = "SupersededError"
}

/** Why the others cannot give the node all that it has; null: they can. */
export function whyIrreplaceable(snapshot: Snapshot, voters: readonly number[], self: number): string | null {
  if (voters.includes(self) && voters.length < 3) return "the others have no majority without it"
  const isAlone = (name: string): boolean =>
    snapshot.ranges(name).some(({ placement: { read } }) => read.length === 1 && read[0] === self)
  const lone = snapshot.schemaDescriptor.keyspaces.find(({ name, tables }) => tables.length > 0 && isAlone(name))
  return lone === undefined ? null : `it is the only replica of a part of keyspace ${lone.name}`
}

/** Rejects with SupersededError once the note is durable. */
export async function supersede(disk: Disk, directory: string, note: Note, reason: string): Promise<never> {
  await writeStateFile(disk, directory, NOTE, note)
  const aside = asideOf(directory, note)
  throw new SupersededError(
    `${reason}. The node gets its data from the others. What it had is kept in ${aside}, which may be removed then`,
  )
}

/** The settings to start with. REQUIRES: the directory is locked, and nothing in it is open. */
export async function putSupersededAside(disk: Disk, config: NodeConfig): Promise<NodeConfig> {
  const { dataDirectory: directory } = config
  const note = readStateFile(disk, `${directory}/${NOTE}`) as Note | null
  if (note === null) return config
  if ((readStateFile(disk, `${directory}/identity`) as Identity | null)?.hostId === note.hostId) {
    const aside = asideOf(directory, note)
    await makeDurableDirectory(disk, aside)
    const isOwn = (name: string): boolean => OWN_FILES.includes(name) || isStateFile(disk, `${directory}/${name}`)
    const own = disk.list(directory).filter((name) => name !== NOTE && name !== "identity" && isOwn(name))
    for (const names of [own, ["identity"]]) {
      for (const name of names) disk.rename(`${directory}/${name}`, `${aside}/${name}`)
      await syncDirectory(disk, aside)
      await syncDirectory(disk, directory)
    }
  }
  if (disk.exists(`${directory}/metadata`)) return config
  return { ...config, begin: false, replace: note.hostId, seeds: note.seeds, isSuperseded: true }
}

function asideOf(directory: string, { hostId }: Note): string {
  return `${directory}/${NOTE}-${hostId}`
}
