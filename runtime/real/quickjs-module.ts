// Loads QuickJS (WebAssembly, one build of quickjs-emscripten) without a promise: statements are compiled synchronously,
// and nothing should wait for an engine that few of them use. The binary is metered (wasm-meter.ts) and
// compiled once per thread, at the first use.
//
// The package's own loader is asynchronous all the way down, though nothing in it has to wait once the binary is compiled
// at once. Its glue code therefore runs in a `vm` context whose promises are settled before
// `runInContext` returns (microtaskMode "afterEvaluate"). That context also has a Date of its own: one that stands still
// and lives in UTC, so that no function can learn the time or the time zone of the machine by any way round.
import { readFileSync } from "node:fs"
import { createRequire } from "node:module"
import { createContext, runInContext, runInNewContext } from "node:vm"
import type { QuickJSWASMModule } from "quickjs-emscripten-core"
import { meterWasm } from "./wasm-meter.ts"

const VARIANT = "@jitl/quickjs-wasmfile-release-sync"

const STILL_DATE = `
  for (const part of ["FullYear", "Month", "Date", "Day", "Hours", "Minutes", "Seconds", "Milliseconds"]) Date.prototype["get" + part] = Date.prototype["getUTC" + part]
  Date.prototype.getTimezoneOffset = () => 0
  Date.now = () => 0
`

/** Runs in the context: gives the glue a way to instantiate the module at once, and calls it. */
const START = `
  const INITIAL_PAGES = 256
  const wasmMemory = new WebAssembly.Memory({ initial: INITIAL_PAGES, maximum: maximumPages })
  // The glue asks for 20, 10 and 5 percent more than it has, or for what it needs if that is more, and then gives up.
  const GROW_ATTEMPTS = 3
  let refused = 0
  wasmMemory.grow = (pages) => {
    try {
      const before = WebAssembly.Memory.prototype.grow.call(wasmMemory, pages)
      refused = 0
      return before
    } catch (error) {
      if (++refused % GROW_ATTEMPTS === 0) meter.outOfMemory()
      throw error
    }
  }
  exported.exports({
    wasmMemory,
    instantiateWasm(imports, done) {
      const instance = new WebAssembly.Instance(compiled, { ...imports, meter })
      done(instance, compiled)
      return instance.exports
    },
  }).then((engine) => { loaded.engine = engine }, (failure) => { loaded.failure = failure })
`

const PAGE_BYTES = 65_536

/** What a running engine reports to its host. */
export interface EngineMeter {
  /** Returns the units of work until the next call. If it throws, the engine stops at once and must be discarded. */
  readonly refuel: () => number
  /** An allocation is about to fail. */
  readonly outOfMemory: () => void
}

const UNMETERED: EngineMeter = { refuel: () => 2 ** 30, outOfMemory: () => {} }

/** Shared by the engines of this thread; it holds code and no state. */
let compiled: object | null = null

/**
 * A new engine with a memory of its own, of so many bytes at most (16 MiB at least). This is the bound that holds: the limit
 * that QuickJS has itself counts hardly anything in this build, since its allocator cannot tell the size of a piece.
 */
export function loadQuickJs(memoryBytes: number, meter: EngineMeter = UNMETERED): QuickJSWASMModule {
  const require = createRequire(import.meta.url)
  const engine = instantiate(require, Math.max(Math.floor(memoryBytes / PAGE_BYTES), 256), meter)
  const { QuickJSFFI } = require(`${VARIANT}/ffi`) as { QuickJSFFI: new (engine: object) => object }
  const core = require("quickjs-emscripten-core") as {
    QuickJSWASMModule: new (engine: object, ffi: object) => QuickJSWASMModule
  }
  return new core.QuickJSWASMModule(engine, new QuickJSFFI(engine))
}

function instantiate(require: NodeJS.Require, maximumPages: number, meter: EngineMeter): object {
  const path = require.resolve(`${VARIANT}/emscripten-module`)
  compiled ??= runInNewContext("new WebAssembly.Module(binary)", {
    binary: meterWasm(readFileSync(require.resolve(`${VARIANT}/wasm`))),
  }) as object
  const exported: { exports: unknown } = { exports: {} }
  const loaded: { engine: { type?: string } | null; failure: unknown } = { engine: null, failure: null }
  const silent = { log: () => {}, warn: () => {}, error: () => {} }
  const globals = {
    URL,
    TextDecoder,
    TextEncoder,
    process: { argv: [] },
    console: silent,
    require,
    exported,
    loaded,
    path,
    compiled,
    meter,
    maximumPages,
  }
  const context = createContext(globals, { microtaskMode: "afterEvaluate" })
  runInContext(STILL_DATE, context)
  runInContext(
    `(function (exports, require, module, __filename, __dirname) {${readFileSync(path, "utf8")}\n})(exported.exports, require, exported, path, ".")`,
    context,
  )
  runInContext(START, context)
  if (loaded.engine === null) throw new Error("QuickJS could not be loaded", { cause: loaded.failure })
  loaded.engine.type = "sync"
  return loaded.engine
}
