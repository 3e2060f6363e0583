// A state file: a small file that is replaced atomically, such as the metadata state or the node's identity.
// Only the files that state-files.ts declares can be read or written. Big-endian.
//
//   offset  field
//   0       4 bytes  magic      "BVST"
//   4       u16      version    1
//   6       u16      reserved   0
//   8       u32      length     of the content
//   12      u32      crc        CRC-32 of the content
//   16      content             JSON, UTF-8
//
// It is written under a temporary name, synced and renamed over the old file, and then the directory is synced. A crash
// leaves the old or the new content, never a mixture. Version 1 is the only version. The CRC does not cover it, so
// later versions must skip the numbers that differ from 1 in a single bit, such as 3 and 5, which count as damage.
// Drawback: every change rewrites the whole content, which is acceptable at the size of a schema.
import { Buffer, assert, crc32 } from "../../runtime/pure.ts"
import { CorruptionError } from "../../data/support/bytes.ts"
import { type Disk, DiskError, readWhole, syncDirectory, syncFile } from "../../runtime/disk.ts"
import type { StateFile } from "../../runtime/state-file.ts"
import { DataDirectoryError } from "../../storage/directory/errors.ts"
import { companionOf, hasCompanion, removeSpare, renewCompanion } from "./state-companions.ts"
import { STATE_FILES, type StateFileName, hasAnswer } from "./state-files.ts"
import { CHECKSUMS, NOT_LAST_WRITTEN, StateChecksum, waysToAccept } from "./state-checksums.ts"
import { readIdentity } from "../../storage/directory/data-directory.ts"
import { storeDirectoryOf } from "./layout.ts"

const MAGIC = 0x42565354
const VERSION = 1
const HEADER_SIZE = 16

/** A state file is damaged or has been removed. The message names the file, and the remedy if it needs one. */
export class LostStateError extends CorruptionError {
  constructor(message: string, offset: number) {
    super(message, offset)
    this.message = message
  }
}

/** A Buffer is taken as content that is already serialized. */
export function encodeStateFile(value: unknown): Buffer {
  const content = Buffer.isBuffer(value) ? value : Buffer.from(JSON.stringify(value))
  const file = Buffer.alloc(HEADER_SIZE + content.length)
  file.writeUInt32BE(MAGIC, 0)
  file.writeUInt16BE(VERSION, 4)
  file.writeUInt32BE(content.length, 8)
  file.writeUInt32BE(crc32(content), 12)
  content.copy(file, HEADER_SIZE)
  return file
}

/** Throws CorruptionError, or DataDirectoryError for a version that is newer than this program. */
export function decodeStateFile(file: Buffer): unknown {
  return parse(verified(file, "the file"))
}

/**
 * Returns the parsed content. Returns null if the file was never written, or if it is lost and only saved work. Throws
 * LostStateError for a lost safety record, and DataDirectoryError for a newer version.
 */
export function readStateFile(disk: Disk, path: `${string}/${StateFileName}`): unknown {
  const slash = path.lastIndexOf("/")
  const name = path.slice(slash + 1) as StateFileName
  const found = load(disk, path.slice(0, slash), name)
  if (!(found instanceof LostStateError)) return found && parse(found)
  if (hasAnswer(name, "repeat")) return null
  throw found
}

/** Returns the error if the file is lost or replaced, and otherwise renews its companion. Throws for a newer version. */
export function checkStateFile(disk: Disk, directory: string, name: StateFileName): LostStateError | null {
  const found = load(disk, directory, name)
  if (found === null || found instanceof LostStateError) return found
  const checksum = new StateChecksum(disk, directory, name)
  if (checksum.matches(found) === false) return replacedError(disk, directory, name, found)
  renewCompanion(disk, directory, name, found)
  checksum.record(found)
  return null
}

/**
 * Removes all checksums if an earlier release may have run since they were recorded. Throws LostStateError if the
 * identity is lost, or has changed in a way that no release explains. `isKept` allows an older identity of this node.
 */
export async function dropOutdatedChecksums(disk: Disk, directory: string, isKept = false): Promise<void> {
  const identity = load(disk, directory, "identity")
  if (identity instanceof LostStateError) throw identity
  if (!disk.exists(`${directory}/${CHECKSUMS}`)) return
  if (identity !== null) {
    if (new StateChecksum(disk, directory, "identity").matches(identity) === true) return
    const spare = provenSpare(disk, directory, "identity")
    if (spare !== null && !isSuccessor(disk, directory, parse(identity) as Start, parse(spare) as Start, isKept))
      throw replacedError(disk, directory, "identity", identity)
  }
  disk.removeTree(`${directory}/${CHECKSUMS}`)
  await syncDirectory(disk, directory)
}

/** A part of the identity (identity.ts). */
interface Start {
  readonly hostId: string
  readonly incarnation: number
}

/** A node changes its host id only when it replaces itself, and then it leaves its store behind. */
function isSuccessor(disk: Disk, directory: string, found: Start, last: Start, isKept: boolean): boolean {
  if (found.hostId === last.hostId) return isKept || found.incarnation > last.incarnation
  const path = `${storeDirectoryOf(disk, directory)}/belvedere.json`
  return !disk.exists(path) || readIdentity(disk, path).hostId === found.hostId
}

function provenSpare(disk: Disk, directory: string, name: StateFileName): Buffer | null {
  const spare = readVerified(disk, `${directory}/${name}.spare`)
  return spare instanceof Error || new StateChecksum(disk, directory, name).matches(spare) !== true ? null : spare
}

function replacedError(disk: Disk, directory: string, name: StateFileName, found: Buffer): LostStateError {
  const problem = `${directory}/${name} ${NOT_LAST_WRITTEN}`
  if (!hasAnswer(name, "stop")) return new LostStateError(problem, 0)
  const spare = provenSpare(disk, directory, name)
  const advice =
    spare === null
      ? "To recover"
      : clusterIdOf(spare) === clusterIdOf(found)
        ? `Replace the file with its spare copy, ${directory}/${name}.spare. If that is not possible`
        : `It has another cluster id. If an earlier release ran separate-copy here, delete ${directory}/${CHECKSUMS}. Otherwise`
  return new LostStateError(`${problem}. ${advice}, ${STATE_FILES[name].remedy}. ${waysToAccept(directory)}`, 0)
}

/** Only `metadata` has one (../members/membership.ts). */
function clusterIdOf(file: Buffer): string | undefined {
  return (parse(file) as { state?: { clusterId?: string } } | null)?.state?.clusterId
}

/** Resolves once the new content is durable. REQUIRES: one write of the same file at a time. */
export async function writeStateFile(
  disk: Disk,
  directory: string,
  name: StateFileName,
  value: unknown,
): Promise<void> {
  const bytes = encodeStateFile(value)
  const temporary = `${directory}/${name}.tmp`
  if (disk.exists(temporary)) disk.remove(temporary)
  const checksum = new StateChecksum(disk, directory, name)
  const file = disk.appendFile(temporary)
  try {
    file.write(bytes)
    // The two syncs run side by side, and the file must stay open until its own has ended.
    for (const result of await Promise.allSettled([syncFile(file), checksum.withdraw()]))
      if (result.status === "rejected") throw result.reason
  } finally {
    file.close()
  }
  removeSpare(disk, directory, name)
  disk.rename(temporary, `${directory}/${name}`)
  await syncDirectory(disk, directory)
  renewCompanion(disk, directory, name, bytes)
  checksum.record(bytes)
}

/** The removal is durable once the directory has been synced. */
export function removeStateFile(disk: Disk, directory: string, name: StateFileName): void {
  assert(companionOf(name) === null, "a file with a companion is never removed")
  for (const path of [`${directory}/${name}`, `${directory}/${name}.tmp`]) if (disk.exists(path)) disk.remove(path)
}

export function stateFile(disk: Disk, directory: string, name: StateFileName): StateFile & { remove(): void } {
  return {
    read: () => readStateFile(disk, `${directory}/${name}`),
    write: (value) => writeStateFile(disk, directory, name, value),
    remove: () => removeStateFile(disk, directory, name),
  }
}

/** Returns the whole file if it is intact, or null if it was never written. */
function load(disk: Disk, directory: string, name: StateFileName): Buffer | LostStateError | null {
  const path = `${directory}/${name}`
  if (!disk.exists(path) && !hasCompanion(disk, directory, name)) return null
  const found = readVerified(disk, path)
  if (!(found instanceof Error)) return found
  const problem = disk.exists(path) ? `${path}: ${found.message}` : `${path} is missing`
  const offset = found instanceof CorruptionError ? found.offset : 0
  if (!hasAnswer(name, "stop")) return new LostStateError(problem, offset)
  // The remedies do not fit an intact file that cannot be opened, for example for lack of permission.
  if (found instanceof DiskError && found.code !== "EIO" && found.code !== "ENOENT") throw found
  return new LostStateError(`${problem}. ${spareAdvice(disk, directory, name)}, ${STATE_FILES[name].remedy}`, offset)
}

/** Releases before 0.6.0 keep no spares, and rewrite the identity at every start. Its spare thus shows whether one ran. */
function spareAdvice(disk: Disk, directory: string, name: StateFileName): string {
  const spare = `${directory}/${companionOf(name)}`
  if (!hasCompanion(disk, directory, name) || readVerified(disk, spare) instanceof Error) return "To recover"
  const identity = readVerified(disk, `${directory}/identity`)
  const spareIdentity = readVerified(disk, `${directory}/${companionOf("identity")}`)
  const use = `Replace the file with its spare copy, ${spare}`
  if (identity instanceof Error || spareIdentity instanceof Error)
    return `${use}, unless the node last ran a release before 0.6.0. That could lose data, so in that case`
  return identity.equals(spareIdentity)
    ? `${use}. If that is not possible`
    : `Do not use ${spare}, which is outdated because an earlier release has run since. To recover`
}

function readVerified(disk: Disk, path: string): Buffer | CorruptionError | DiskError {
  try {
    return verified(readWhole(disk, path), path)
  } catch (error) {
    if (error instanceof CorruptionError || error instanceof DiskError) return error
    throw error
  }
}

function verified(file: Buffer, path: string): Buffer {
  if (file.length < HEADER_SIZE || file.readUInt32BE(0) !== MAGIC)
    throw new CorruptionError("expected the header of a state file", 0)
  const changedBits = file.readUInt16BE(4) ^ VERSION
  if (changedBits !== 0) {
    const problem = `expected state file version ${VERSION}, found ${file.readUInt16BE(4)}`
    if ((changedBits & (changedBits - 1)) === 0) throw new CorruptionError(problem, 4)
    throw new DataDirectoryError(
      "newer_format",
      `${path} was written by a newer release (${problem}). If none has run here, empty the file to mark it as damaged`,
    )
  }
  if (file.length !== HEADER_SIZE + file.readUInt32BE(8))
    throw new CorruptionError("the state file is truncated or too long", 8)
  if (crc32(file.subarray(HEADER_SIZE)) !== file.readUInt32BE(12))
    throw new CorruptionError("the state file's content does not match its CRC", 12)
  return file
}

function parse(file: Buffer): unknown {
  return JSON.parse(file.toString("utf8", HEADER_SIZE))
}
