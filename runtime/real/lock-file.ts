// A lock file, on which its holder keeps the operating system's lock (system-lock.ts). Releases before 0.5.0 know only
// its content, which names the holder ("pid startedAt bootId\n"), so their protocol runs as well:
//
// 1. The existing file is locked, which excludes all other processes of this release from the following steps.
// 2. The holder that it names is looked up. Process ids are reused (in a container the main process is always 1), so
//    the process's start time and the machine's boot id must match too. A zombie process does not count as a holder.
// 3. The text is written to a locked temporary file, which then replaces the existing one, so a lock is never half
//    written. That happens under a second lock file (".takeover"). Otherwise two processes that both saw the dead
//    holder could each replace the file, and both would believe that they hold the lock.
//
// Windows reuses process ids quickly, and Node.js cannot read start times there. The lock is instead a file that the
// holder keeps open without sharing it, and that the system releases when the process ends.
//
// Limits: earlier releases in other process id namespaces are not excluded, and other machines only if the file system
// forwards locks. Where start times are unavailable, any live process with the holder's id counts as the holder.
import { execFileSync } from "node:child_process"
import * as fs from "node:fs"
import { hostname } from "node:os"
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
  const existing = lockOrThrow(path)
  let fd: number | null
  try {
    throwIfHeld(path)
    fd = replaceWithOwn(path)
  } finally {
    fs.closeSync(existing)
  }
  return {
    release() {
      if (fd === null) return
      if (isFileAt(fd, path)) fs.rmSync(path, { force: true })
      fs.closeSync(fd)
      fd = null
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

/** Returns the descriptor of the new, locked file. */
function replaceWithOwn(path: string): number {
  const draft = `${path}.${process.pid}`
  // A dead process with the same id may have left this file behind as a hard link to the lock, so unlink it before
  // writing.
  fs.rmSync(draft, { force: true })
  const fd = lockOrThrow(draft)
  try {
    fs.writeFileSync(fd, (ownText ??= describe(process.pid)))
    takeOver(draft, path)
    return fd
  } catch (error) {
    fs.closeSync(fd)
    fs.rmSync(draft, { force: true })
    throw error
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

function takeOver(draft: string, path: string): void {
  const guard = `${path}.takeover`
  if (!tryLink(draft, guard)) {
    throwIfHeld(guard)
    // The guard's holder died during its takeover. Remove the stale guard.
    fs.rmSync(guard, { force: true })
    if (!tryLink(draft, guard)) throw busy(guard, "another process")
  }
  try {
    throwIfHeld(path)
    fs.renameSync(draft, path)
  } finally {
    fs.rmSync(guard, { force: true })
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
  if (text.split(" ")[1] === "?" || describe(pid) === text) return true
  // Earlier releases wrote the start time in their own locale.
  return process.platform !== "linux" && describe(pid, {}) === text
}

function busy(path: string, holder: string): DiskError {
  return new DiskError("EBUSY", path, `lock (held by ${holder})`)
}

function tryLink(from: string, to: string): boolean {
  try {
    fs.linkSync(from, to)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false
    throw error
  }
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

function describe(pid: number, locale: NodeJS.ProcessEnv = NEUTRAL_LOCALE): string {
  return `${pid} ${startedAt(pid, locale) ?? "?"} ${bootId()}\n`
}

function startedAt(pid: number, locale: NodeJS.ProcessEnv): string | null {
  if (process.platform === "linux") return linuxStat(pid)?.[19] ?? null
  try {
    return (
      execFileSync("ps", ["-o", "lstart=", "-p", String(pid)], {
        encoding: "latin1",
        env: { ...process.env, ...locale },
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
