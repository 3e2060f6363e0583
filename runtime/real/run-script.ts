// Runs the CommonJS scripts of a bundle (cli/packaging/) with a V8 code cache saved by an earlier process.
//
// Node.js writes its own compile cache before a module runs, so that cache lacks the functions, which V8 compiles
// lazily on their first call. Compiling them takes a seventh of a node's start-up time. This cache is written after
// start-up instead. It has one file per script, in the directory of Node.js's cache:
//
//   u32  CRC-32 of the rest      V8 does not verify the data
//   u32  CRC-32 of the source    V8 verifies only the length of the source
//   u8   1 if written after the program had started; 0 if the program exited before that
//        V8's data
import type { Script } from "node:vm"

// An `import` would evaluate every export of these modules, and so load everything that those exports depend on.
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
  /**
   * When the script's cache file was written: after start-up ("started"), or at an exit before start-up completed
   * ("ended"). "nothing" means that there is no valid file.
   */
  cached: "nothing" | "ended" | "started"
}

export class Scripts {
  readonly #cache: string | undefined
  readonly #program: string
  readonly #loaded = new Map<string, Loaded>()

  /**
   * `cache` must be an existing directory. It defaults to that of Node.js's compile cache; if that is disabled, nothing
   * is cached. Programs that run different functions of the same scripts pass different names, and get separate files.
   */
  constructor(cache = getCompileCacheDir(), program = "belvedere") {
    this.#cache = cache
    this.#program = program
  }

  /**
   * Runs the script at this absolute path, unless it is already loaded, and returns its exports. Its errors propagate.
   */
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

  /**
   * Saves the code compiled so far, unless the cache is already at least as complete. Write errors are ignored, because
   * they only slow down the next start.
   */
  keep(moment: "started" | "ended"): void {
    for (const [path, loaded] of this.#loaded) {
      if (this.#cache === undefined || loaded.cached === "started" || loaded.cached === moment) continue
      loaded.cached = moment
      try {
        write(cachePathOf(this.#cache, this.#program, path), loaded)
      } catch {
        // The disk is full, or the directory is not writable.
        return
      }
    }
  }

  #read(path: string, sourceCrc: number): Buffer | null {
    if (this.#cache === undefined) return null
    try {
      const file = readFileSync(cachePathOf(this.#cache, this.#program, path))
      return file.readUInt32BE(4) === sourceCrc && file.readUInt32BE(0) === crc32(file.subarray(4)) ? file : null
    } catch {
      // The file is missing or truncated.
      return null
    }
  }
}

function write(cachePath: string, { script, sourceCrc, cached }: Loaded): void {
  const file = Buffer.concat([Buffer.alloc(HEADER_BYTES), script.createCachedData()])
  file.writeUInt32BE(sourceCrc, 4)
  file[STARTED_AT] = cached === "started" ? 1 : 0
  file.writeUInt32BE(crc32(file.subarray(4)), 0)
  // Several processes may write at once, so each uses its own temporary file. Threads of one process share that file,
  // but the checksum detects a torn write.
  const temporaryPath = `${cachePath}.${process.pid}`
  try {
    writeFileSync(temporaryPath, file, { mode: 0o600 })
    renameSync(temporaryPath, cachePath)
  } finally {
    rmSync(temporaryPath, { force: true })
  }
}

function cachePathOf(cache: string, program: string, path: string): string {
  return join(cache, `${program}-${crc32(path).toString(16)}-${basename(path)}`)
}
