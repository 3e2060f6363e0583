// Tests lock files where the file system or the platform lacks a feature. ../disk.test.ts tests the usual case.
import { spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import { createRequire, syncBuiltinESMExports } from "node:module"
import { tmpdir } from "node:os"
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest"
import { takeLockFile } from "./lock-file.ts"

/** The text of a live process other than this one, whose start time is unknown. */
const OTHER = `${process.ppid} ? -\n`
const DEAD = "999999999 1 x\n"
let directory: string
let path: string

beforeEach(() => {
  directory = fs.mkdtempSync(`${tmpdir()}/belvedere-lock-`)
  path = `${directory}/lock`
})
afterEach(() => {
  vi.restoreAllMocks()
  syncBuiltinESMExports()
  fs.rmSync(directory, { recursive: true })
})

function unsupported(): never {
  throw Object.assign(new Error("not supported"), { code: "ENOTSUP" })
}

test("a lock needs no hard links", () => {
  vi.spyOn(fs, "linkSync").mockImplementation(unsupported)
  syncBuiltinESMExports()
  fs.writeFileSync(path, DEAD)
  const lock = takeLockFile(path)
  expect(() => takeLockFile(path)).toThrow(`held by process ${process.pid}`)
  lock.release()
})

describe.skipIf(process.platform === "win32")("without the system's lock", () => {
  beforeEach(() => {
    vi.spyOn(createRequire(import.meta.url)("fs-native-extensions"), "tryLock").mockImplementation(unsupported)
    vi.spyOn(process, "emitWarning").mockReturnValue()
  })

  test("the holder's text excludes a second holder, and replaces a longer one", () => {
    fs.writeFileSync(path, DEAD.repeat(20))
    const lock = takeLockFile(path)
    expect(() => takeLockFile(path)).toThrow(`held by process ${process.pid}`)
    lock.release()
    expect(fs.readdirSync(directory)).toEqual([])
  })

  test("the claim of a live process excludes others, and that of a dead one does not", () => {
    fs.writeFileSync(`${path}.${process.ppid}`, OTHER)
    expect(() => takeLockFile(path)).toThrow(`held by process ${process.ppid}`)
    fs.writeFileSync(`${path}.${process.ppid}`, DEAD)
    takeLockFile(path).release()
  })

  test("a claim that a dead process with the same id has left is replaced", () => {
    for (const file of [path, `${path}.${process.pid}`]) fs.writeFileSync(file, DEAD)
    takeLockFile(path).release()
    expect(fs.readdirSync(directory)).toEqual([])
  })

  test.for([false, true])("a process that ignores claims wins, if it has renamed its own: %s", (hasRenamed) => {
    const truncate = fs.ftruncateSync
    vi.spyOn(fs, "ftruncateSync").mockImplementationOnce((fd) => {
      fs.writeFileSync(`${path}.${process.ppid}`, OTHER)
      if (hasRenamed) fs.renameSync(`${path}.${process.ppid}`, path)
      truncate(fd)
    })
    syncBuiltinESMExports()
    expect(() => takeLockFile(path)).toThrow("held by")
    // The loser does not stay in the file, where it would exclude everyone for as long as it lives.
    expect(fs.readFileSync(path, "latin1")).toBe(hasRenamed ? OTHER : "")
  })

  test("processes that compete for the lock never hold it together", async () => {
    const script = `import fs from "node:fs"
      import { createRequire } from "node:module"
      import { takeLockFile } from ${JSON.stringify(import.meta.resolve("./lock-file.ts"))}
      createRequire(${JSON.stringify(import.meta.url)})("fs-native-extensions").tryLock = () => true
      for (let attempt = 0, wins = 0; wins < 100; attempt++) {
        if (attempt === 1e5) throw new Error("no progress")
        try {
          var lock = takeLockFile("lock")
        } catch (error) {
          if (error.code !== "EBUSY") throw error
          // Spinning would take the processor from the holder.
          await new Promise((resolve) => setTimeout(resolve))
          continue
        }
        fs.mkdirSync("held")
        fs.rmdirSync("held")
        lock.release()
        wins++
      }`
    const exits = [1, 2, 3].map(async () => {
      const child = spawn(process.execPath, ["--input-type=module", "-e", script], { cwd: directory, stdio: "inherit" })
      onTestFinished(() => void child.kill("SIGKILL"))
      return (await once(child, "exit"))[0] as number
    })
    expect(await Promise.all(exits)).toEqual([0, 0, 0])
  })
})
