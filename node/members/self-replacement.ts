// Self-replacement (--on-stale-data replace): a node with stale data replaces itself under a new host id, as a node with
// an empty disk would. Repair is not enough, because a stale disk has forgotten votes, Paxos promises and writes.
//
// 1. `supersede` writes a note that names the old host id, and the current start is aborted.
// 2. The next start moves the node's files to `superseded-HOST-ID`, the identity file last, and joins with `replace`.
// 3. Once it has joined, the note is removed, so that the command takes effect only once.
//
// After a crash at any point, the next start resumes. No data is deleted.
import { type Disk, makeDurableDirectory, syncDirectory } from "../../runtime/disk.ts"
import type { NodeConfig } from "../settings/config.ts"
import { readIdentity } from "../support/identity.ts"
import type { Log } from "../support/log.ts"
import { companionOf } from "../support/state-companions.ts"
import { readStateFile, writeStateFile } from "../support/state-file.ts"
import { STATE_FILE_NAMES } from "../support/state-files.ts"
import { JoinRefusedError, type Membership, readMembership } from "./membership.ts"
import { withRecordedPlacement } from "./recorded-placement.ts"
import { LOG_COMPANION } from "../raft/log-file.ts"
import { CHECKSUMS } from "../support/state-checksums.ts"
import { STORE_CONTENTS, STORE_MARKERS } from "../../storage/directory/data-directory.ts"
import { storeDirectoryOf } from "../support/layout.ts"
import { LEFT_FILE } from "./left-nodes.ts"

const NOTE = "superseded"
/**
 * The files that belong to the host id, in the order in which they are moved. Companions go first, so that no state
 * file looks lost. Other files stay in place: logs, captured changes and an operator's files.
 */
const OWN_FILES: readonly (readonly string[])[] = [
  [...STATE_FILE_NAMES.flatMap((name) => companionOf(name) ?? []), LOG_COMPANION, CHECKSUMS],
  [
    ...STATE_FILE_NAMES.filter((name) => name !== NOTE && name !== "identity"),
    "metadata.log",
    "data",
    "hints",
    LEFT_FILE,
  ],
  ["identity"],
]

/** Whether this entry of a node's directory holds its state, now or from before a replacement. */
export function isOwnFile(name: string): boolean {
  return name.startsWith(`${NOTE}-`) || [STORE_CONTENTS, ...OWN_FILES].some((names) => names.includes(name))
}

/** Serialized as JSON in the file `superseded`; property names are part of the format. */
interface Note {
  readonly hostId: string
  /** The last known addresses of the other members. */
  readonly seeds: readonly string[]
}

/** Signals that the node must be restarted in order to replace itself. */
export class SupersededError extends Error {
  override readonly name = "SupersededError"
}

/** Step 1: writes the note, and rejects with SupersededError once it is durable. */
export async function supersede(disk: Disk, directory: string, note: Note): Promise<never> {
  const aside = asideOf(directory, note)
  if (disk.exists(aside)) throw new JoinRefusedError(`The stale files cannot be moved aside: ${aside} already exists`)
  await writeStateFile(disk, directory, NOTE, note)
  throw new SupersededError(
    `The data directory is stale, and the node streams its data from the others. Its old files are kept in ${aside}`,
  )
}

/**
 * Step 2: moves a superseded node's files aside if there is a note, and returns the configuration to start with.
 * REQUIRES: the directory is locked, and no file in it is open.
 */
export async function putSupersededAside(disk: Disk, config: NodeConfig, log: Log): Promise<NodeConfig> {
  const { dataDirectory: directory } = config
  const note = readStateFile(disk, `${directory}/${NOTE}`) as Note | null
  if (note === null) return config
  if (readIdentity(disk, directory)?.hostId === note.hostId) {
    const aside = asideOf(directory, note)
    await makeDurableDirectory(disk, aside)
    const flatStore = storeDirectoryOf(disk, directory) === directory ? [STORE_CONTENTS, STORE_MARKERS] : []
    for (const names of [...flatStore, ...OWN_FILES]) {
      for (const name of names)
        if (disk.exists(`${directory}/${name}`)) disk.rename(`${directory}/${name}`, `${aside}/${name}`)
      await syncDirectory(disk, aside)
      await syncDirectory(disk, directory)
    }
  }
  if (disk.exists(`${directory}/metadata`)) return config
  const placed = withRecordedPlacement(config, formerMembership(disk, asideOf(directory, note)), log)
  return { ...placed, begin: false, replace: note.hostId, seeds: note.seeds, isSuperseded: true }
}

/** Step 3. REQUIRES: the node's membership is durable. */
export async function endReplacement(disk: Disk, directory: string): Promise<void> {
  if (!disk.exists(`${directory}/${NOTE}`)) return
  disk.remove(`${directory}/${NOTE}`)
  await syncDirectory(disk, directory)
}

/** Returns null if the files have been removed or are damaged, which must not prevent the replacement. */
function formerMembership(disk: Disk, aside: string): Membership | null {
  try {
    return readMembership(disk, aside)
  } catch {
    return null
  }
}

function asideOf(directory: string, { hostId }: Note): string {
  return `${directory}/${NOTE}-${hostId}`
}
