// Enforces the documented rules of Windows or macOS on Linux. Preload it with `--import` in NODE_OPTIONS, so that it
// reaches every process and worker thread. EMULATED_PLATFORM is "win32" or "darwin", and the file rules apply below
// EMULATED_ROOT. Each call that a rule rejects is appended to EMULATED_ROOT.log.
//
//   both      names keep their case but are looked up without it; there is no /proc
//   macOS     127.0.0.1 is the only loopback address
//   Windows   no truncation through a descriptor that appends; no sync through one that only reads, and so none of a
//             directory; no rename onto an open file, or of a directory with an open file; reserved characters and
//             device names; exclusive opens; a scanner holds every file at the first attempt to rename, link or remove
//             it; every signal kills, or is unknown
//
// Drawbacks: only files that the same process has open block a rename, and paths keep Linux's syntax.
import { ChildProcess } from "node:child_process"
import fs from "node:fs"
import { createRequire, syncBuiltinESMExports } from "node:module"
import { Server } from "node:net"

// oxlint-disable-next-line typescript/no-explicit-any -- The wrappers forward the arguments of many overloads.
type Call = (...args: any[]) => any

const PLATFORM = process.env["EMULATED_PLATFORM"]
const ROOT = process.env["EMULATED_ROOT"] as string
const UV_FS_O_EXLOCK = 0x10000000
const INVALID_NAME = /[<>:"|?*]|[. ](\/|$)|\/(con|prn|aux|nul|com\d|lpt\d)(\.|\/|$)/i
const ONE_PATH =
  "open access openSync existsSync readdirSync mkdirSync unlinkSync rmSync statSync readFileSync writeFileSync"
const real = { ...fs }
const log = real.openSync(`${ROOT}.log`, "a")

// The addon chooses its binary by the platform, and needs the real one.
createRequire(import.meta.url)("fs-native-extensions")
Object.defineProperty(process, "platform", { value: PLATFORM })
if (PLATFORM === "win32") {
  enforceWindowsFiles()
  enforceWindowsSignals()
} else enforceOneLoopbackAddress()
for (const name of ONE_PATH.split(" ")) wrap(fs, name, (call, path, ...rest) => call(storedPath(path), ...rest))
for (const name of ["renameSync", "linkSync", "cpSync"])
  wrap(fs, name, (call, from, to, ...rest) => call(storedPath(from), storedPath(to), ...rest))
syncBuiltinESMExports()

function enforceWindowsFiles(): void {
  const { O_APPEND, O_WRONLY, O_RDWR } = fs.constants
  wrap(fs, "ftruncateSync", (call, fd, size) => {
    if ((flagsOf(fd) & O_APPEND) !== 0) throw refusal("EPERM", "truncating a file that is open for appending")
    return call(fd, size)
  })
  for (const name of ["fsync", "fdatasync", "fsyncSync", "fdatasyncSync"]) {
    wrap(fs, name, (call, fd, done) => {
      if ((flagsOf(fd) & (O_WRONLY | O_RDWR)) !== 0) return call(fd, done)
      const error = refusal("EPERM", "syncing a read-only descriptor")
      if (done === undefined) throw error
      return setImmediate(done, error)
    })
  }
  wrap(fs, "renameSync", (call, from, to) => {
    const held = isBelowRoot(to) && openPaths("self").find((path) => path === to || path.startsWith(`${from}/`))
    if (held) throw refusal("EPERM", `renaming ${from} while ${held} is open`)
    return call(from, to)
  })
  for (const name of ["mkdirSync", "openSync"]) {
    wrap(fs, name, (call, path, ...rest) => {
      if (isBelowRoot(path) && INVALID_NAME.test(path)) throw refusal("ENOENT", `the invalid name ${path}`)
      return call(path, ...rest)
    })
  }
  wrap(fs, "openSync", (call, path, flags, mode) => {
    if (typeof flags !== "number" || (flags & UV_FS_O_EXLOCK) === 0) return call(path, flags, mode)
    const holder = `${ROOT}.holder.${encodeURIComponent(path.slice(ROOT.length))}`
    if (real.existsSync(holder) && openPaths(real.readlinkSync(holder).slice("/proc/".length)).includes(path))
      throw systemError("EBUSY")
    real.rmSync(holder, { force: true })
    real.symlinkSync(`/proc/${process.pid}`, holder)
    return call(path, flags & ~UV_FS_O_EXLOCK, mode)
  })
  for (const name of ["renameSync", "linkSync", "unlinkSync", "rmSync"]) {
    const scanned = new Set<string>()
    wrap(fs, name, (call, path, ...rest) => {
      if (!isBelowRoot(path) || !real.existsSync(path) || scanned.delete(path)) return call(path, ...rest)
      scanned.add(path)
      throw systemError(name === "renameSync" ? "EPERM" : "EBUSY")
    })
  }
}

function enforceWindowsSignals(): void {
  const { kill } = ChildProcess.prototype
  ChildProcess.prototype.kill = function (this: ChildProcess, signal = "SIGTERM"): boolean {
    if (!["SIGTERM", "SIGINT", "SIGKILL"].includes(String(signal))) throw refusal("ENOSYS", `sending ${signal}`)
    return kill.call(this, "SIGKILL")
  }
}

function enforceOneLoopbackAddress(): void {
  const listen: Call = Server.prototype.listen
  Server.prototype.listen = function (this: Server, ...args: unknown[]): Server {
    const host = String((args[0] as { host?: string } | undefined)?.host ?? args[1])
    if (!host.startsWith("127.") || host === "127.0.0.1") return listen.apply(this, args)
    process.nextTick(() => this.emit("error", systemError("EADDRNOTAVAIL")))
    return this
  }
}

/** Spells each existing part of the path as the disk has it. */
function storedPath(path: unknown): unknown {
  if (typeof path === "string" && path.startsWith("/proc/")) return `${ROOT}.absent${path}`
  if (!isBelowRoot(path) || real.existsSync(path)) return path
  let stored = ROOT
  for (const name of path.slice(ROOT.length + 1).split("/")) {
    const entries = orElse(() => real.readdirSync(stored), [])
    stored += `/${entries.find((entry) => entry.toUpperCase() === name.toUpperCase()) ?? name}`
  }
  return stored
}

function isBelowRoot(path: unknown): path is string {
  return typeof path === "string" && path.startsWith(`${ROOT}/`)
}

/** Asks the kernel, which also knows the descriptors of other threads. */
function openPaths(pid: string): string[] {
  const directory = `/proc/${pid}/fd`
  return orElse(() => real.readdirSync(directory), []).map((fd) =>
    orElse(() => real.readlinkSync(`${directory}/${fd}`), ""),
  )
}

function flagsOf(fd: number): number {
  const info = real.readFileSync(`/proc/self/fdinfo/${fd}`, "utf8")
  return Number.parseInt(/flags:\s*(\d+)/.exec(info)?.[1] as string, 8)
}

function wrap(target: object, name: string, wrapper: (call: Call, ...args: Parameters<Call>) => unknown): void {
  const call = Reflect.get(target, name) as Call
  Reflect.set(target, name, (...args: unknown[]) => wrapper(call, ...args))
}

function refusal(code: string, what: string): Error {
  real.writeSync(log, `${code}: ${what}\n`)
  return systemError(code)
}

function systemError(code: string): Error {
  return Object.assign(new Error(code), { code, errno: -1 })
}

function orElse<T>(read: () => T, fallback: T): T {
  try {
    return read()
  } catch {
    return fallback
  }
}
