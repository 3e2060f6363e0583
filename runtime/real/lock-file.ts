// A lock file, on which its holder keeps the operating system's lock (system-lock.ts). Its content names the holder:
// "pid startedAt bootId\n". Process ids are reused (in a container the main process is always 1), so a process counts as
// the holder only if its start time and the machine's boot id match too, and it is not a zombie.
//
// Where the system's lock is unavailable, as on Alpine Linux, the content alone excludes other processes. Two of them
// could both see a dead holder, so each first writes the same text to a claim, "PATH.PID", and gives up if it then finds
// the claim of another live process. Both may give up, but they never both succeed.
//
// Windows reuses process ids quickly, and Node.js cannot read start times there. The lock is instead a file that the
// holder keeps open without sharing it, and that the system releases when the process ends.
//
// Limits: other machines are excluded only if the file system forwards locks, and other containers only by the system's
// lock. Where start times are unavailable, any live process with the holder's id counts as the holder.
import { execFileSync } from "node:child_process"
import * as fs from "node:fs"
import { hostname } from "node:os"
import { basename, dirname, join } from "node:path"
import { DiskError } from "../disk.ts"
import type { DiskLock } from "../disk.ts"
import { isFileAt, openLocked } from "./system-lock.ts"
import { IS_WINDOWS, retryWhileBusy } from "./windows-files.ts"

/** libuv's flag for opening a file on Windows with no sharing. Node.js passes it on, but has no constant for it. */
const UV_FS_O_EXLOCK = 0x10000000
/** `ps` prints times in the caller's language and time zone, which may differ between two processes. */
const NEUTRAL_LOCALE = { LC_ALL: "C", TZ: "UTC" }

let ownText: string | null = null

/** Acquires the lock. Throws DiskError EBUSY if a live process holds it. */
export function takeLockFile(path: string): DiskLock {
  if (IS_WINDOWS) return openExclusively(path)
  const fd = lockOrThrow(path)
  try {
    writeHolder(fd, path)
  } catch (error) {
    fs.closeSync(fd)
    throw error
  }
  let isHeld = true
  return {
    release() {
      if (!isHeld) return
      if (isFileAt(fd, path)) fs.rmSync(path, { force: true })
      fs.closeSync(fd)
      isHeld = false
    },
  }
}

/** Tells a live process from others that have or had its id, here or on another host. Returns null if there is none. */
export function processIdentity(pid: number): string | null {
  if (!isAlive(pid)) return null
  // The host name of a Mac changes with its network.
  return `${process.platform === "darwin" ? "-" : hostname()} ${IS_WINDOWS ? pid : describe(pid).trim()}`
}

function lockOrThrow(path: string): number {
  const fd = openLocked(path)
  if (fd !== null) return fd
  // This names the holder if it is visible from here.
  throwIfHeld(path)
  throw busy(path, "another process, possibly in another container")
}

function writeHolder(fd: number, path: string): void {
  ownText ??= describe(process.pid)
  const claim = `${path}.${process.pid}`
  try {
    fs.writeFileSync(claim, ownText)
    throwIfClaimed(path)
    throwIfHeld(path)
    try {
      fs.ftruncateSync(fd)
      fs.writeFileSync(fd, ownText)
      // Release 0.9.0 ignores the claims of others, and renames its own over the lock file.
      throwIfClaimed(path)
      if (!isFileAt(fd, path)) throw busy(path, "another process")
    } catch (error) {
      fs.ftruncateSync(fd)
      throw error
    }
  } finally {
    fs.rmSync(claim, { force: true })
  }
}

function throwIfClaimed(path: string): void {
  for (const name of fs.readdirSync(dirname(path))) {
    const [, lock, pid] = /^(.*)\.(\d+)$/.exec(name) ?? []
    if (lock === basename(path) && Number(pid) !== process.pid) throwIfHeld(join(dirname(path), name))
  }
}

function openExclusively(path: string): DiskLock {
  let fd: number | null
  try {
    fd = retryWhileBusy(() => fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_CREAT | UV_FS_O_EXLOCK))
  } catch (error) {
    throw (error as NodeJS.ErrnoException).code === "EBUSY" ? busy(path, "another process") : error
  }
  return {
    release() {
      if (fd !== null) fs.closeSync(fd)
      fd = null
    },
  }
}

function throwIfHeld(path: string): void {
  const text = readText(path)
  if (text === null) return
  const pid = Number.parseInt(text, 10)
  if (Number.isInteger(pid) && pid > 0 && isAlive(pid) && isHolder(pid, text)) throw busy(path, `process ${pid}`)
}

function isHolder(pid: number, text: string): boolean {
  // Without a start time only the id can be compared.
  return text.split(" ")[1] === "?" || describe(pid) === text
}

function busy(path: string, holder: string): DiskError {
  return new DiskError("EBUSY", path, `lock (held by ${holder})`)
}

function readText(path: string): string | null {
  try {
    return fs.readFileSync(path, "latin1")
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null
    throw error
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
  } catch (error) {
    // EPERM means that the process is alive but belongs to another user.
    return (error as NodeJS.ErrnoException).code === "EPERM"
  }
  const state = linuxStat(pid)?.[0]
  return state !== "Z" && state !== "X"
}

function describe(pid: number): string {
  return `${pid} ${startedAt(pid) ?? "?"} ${bootId()}\n`
}

function startedAt(pid: number): string | null {
  if (process.platform === "linux") return linuxStat(pid)?.[19] ?? null
  try {
    return (
      execFileSync("ps", ["-o", "lstart=", "-p", String(pid)], {
        encoding: "latin1",
        env: { ...process.env, ...NEUTRAL_LOCALE },
      })
        .trim()
        .replaceAll(/\s+/g, "_") || null
    )
  } catch {
    return null
  }
}

/**
 * Returns the fields of /proc/PID/stat from the third (the state) on. The second, a name, may contain spaces and
 * parentheses.
 */
function linuxStat(pid: number): string[] | null {
  if (process.platform !== "linux") return null
  try {
    const stat = fs.readFileSync(`/proc/${pid}/stat`, "latin1")
    return stat.slice(stat.lastIndexOf(")") + 2).split(" ")
  } catch {
    return null
  }
}

function bootId(): string {
  if (process.platform !== "linux") return "-"
  try {
    return fs.readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim()
  } catch {
    return "-"
  }
}
