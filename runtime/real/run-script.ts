// Runs the CommonJS scripts of a bundle (cli/packaging/) with what V8 compiled of them in an earlier process.
//
// Node.js's compile cache is written before a module runs, and so lacks every function, which V8 compiles when it is first called: a
// seventh of a node's start. This one is written after the start. Its files lie in the directory of that cache, one for each script:
//
//   u32  CRC-32 of the rest      V8 does not check what it is given
//   u32  CRC-32 of the source    nor more of the source than its length
//   u8   1: the program had started when this was written; 0: it ended before
//        V8's data
import type { Script } from "node:vm"

// Not imported: an import reads every export, and so loads all that lies behind them.
const { readFileSync, renameSync, rmSync, writeFileSync } = process.getBuiltinModule("node:fs")
const { createRequire, getCompileCacheDir } = process.getBuiltinModule("node:module")
const { basename, dirname, join } = process.getBuiltinModule("node:path")
const vm = process.getBuiltinModule("node:vm")
const { crc32 } = process.getBuiltinModule("node:zlib")

const STARTED_AT = 8
const HEADER_BYTES = 9

interface Loaded {
  readonly module: { exports: unknown }
  readonly script: Script
  readonly sourceCrc: number
  /** What its file in the cache is known to have. */
  cached: "nothing" | "ended" | "started"
}

export class Scripts {
  readonly #cache: string | undefined
  readonly #loaded = new Map<string, Loaded>()

  /** `cache`: a directory that is there. By default that of Node.js, and none unless that is enabled. */
  constructor(cache = getCompileCacheDir()) {
    this.#cache = cache
  }

  /** The exports of the script at this absolute path. Throws what it throws. */
  run(path: string): unknown {
    const known = this.#loaded.get(path)
    if (known !== undefined) return known.module.exports
    const source = readFileSync(path)
    const sourceCrc = crc32(source)
    const file = this.#read(path, sourceCrc)
    const text = `(function (exports, require, module, __filename, __dirname) {${source.toString()}\n})`
    const script = new vm.Script(text, {
      filename: path,
      ...(file === null ? {} : { cachedData: file.subarray(HEADER_BYTES) }),
    })
    const module = { exports: {} }
    const cached =
      file === null || script.cachedDataRejected === true ? "nothing" : file[STARTED_AT] === 1 ? "started" : "ended"
    this.#loaded.set(path, { module, script, sourceCrc, cached })
    const fromOutside = createRequire(path)
    const require = (name: string): unknown =>
      name.startsWith("./") ? this.run(join(dirname(path), name)) : fromOutside(name)
    try {
      ;(script.runInThisContext() as (...values: unknown[]) => void)(
        module.exports,
        require,
        module,
        path,
        dirname(path),
      )
    } catch (error) {
      this.#loaded.delete(path)
      throw error
    }
    return module.exports
  }

  /** Writes what has been compiled so far, unless the cache has as much. Where it cannot be written, the next start is slower. */
  keep(moment: "started" | "ended"): void {
    for (const [path, loaded] of this.#loaded) {
      if (this.#cache === undefined || loaded.cached === "started" || loaded.cached === moment) continue
      loaded.cached = moment
      try {
        write(placeOf(this.#cache, path), loaded)
      } catch {
        // No room, or no right to.
        return
      }
    }
  }

  #read(path: string, sourceCrc: number): Buffer | null {
    if (this.#cache === undefined) return null
    try {
      const file = readFileSync(placeOf(this.#cache, path))
      return file.readUInt32BE(4) === sourceCrc && file.readUInt32BE(0) === crc32(file.subarray(4)) ? file : null
    } catch {
      // Not there, or cut short.
      return null
    }
  }
}

function write(place: string, { script, sourceCrc, cached }: Loaded): void {
  const file = Buffer.concat([Buffer.alloc(HEADER_BYTES), script.createCachedData()])
  file.writeUInt32BE(sourceCrc, 4)
  file[STARTED_AT] = cached === "started" ? 1 : 0
  file.writeUInt32BE(crc32(file.subarray(4)), 0)
  // Several processes may do so at once. What threads of one tear, the checksum finds.
  const own = `${place}.${process.pid}`
  try {
    writeFileSync(own, file, { mode: 0o600 })
    renameSync(own, place)
  } finally {
    rmSync(own, { force: true })
  }
}

function placeOf(cache: string, path: string): string {
  return join(cache, `belvedere-${crc32(path).toString(16)}-${basename(path)}`)
}
