// Loads QuickJS, the JavaScript interpreter that runs UDFs (a WebAssembly build from quickjs-emscripten). It is loaded
// on first use, so that start-up does not wait for it. Loading must be synchronous, because that use is the compilation
// of a CQL statement, which is synchronous. The binary is rewritten so that it can be interrupted (wasm-meter.ts), and
// compiled once per thread.
//
// The package's own loader is asynchronous, although it has nothing to wait for once the binary is compiled. Its glue
// code therefore runs in a `vm` context whose promises settle before `runInContext` returns (microtaskMode
// "afterEvaluate"). That context also has its own Date, frozen and in UTC, so that a user-defined function has no way
// to learn the machine's time or time zone.
import { readFileSync } from "node:fs"
import { createRequire } from "node:module"
import { createContext, runInContext, runInNewContext } from "node:vm"
import type { QuickJSWASMModule } from "quickjs-emscripten-core"
import { meterWasm } from "./wasm-meter.ts"

const VARIANT = "@jitl/quickjs-wasmfile-release-sync"

const FROZEN_DATE = `
  for (const part of ["FullYear", "Month", "Date", "Day", "Hours", "Minutes", "Seconds", "Milliseconds"]) Date.prototype["get" + part] = Date.prototype["getUTC" + part]
  Date.prototype.getTimezoneOffset = () => 0
  Date.now = () => 0
`

/**
 * The script that starts the engine inside the context. It gives the glue code a synchronous way to instantiate the
 * module.
 */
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

/** The callbacks through which a running engine reports to its host. */
export interface EngineMeter {
  /** Returns the units of work until the next call. If it throws, the engine stops at once and must be discarded. */
  readonly refuel: () => number
  /** Called when an allocation is about to fail. */
  readonly outOfMemory: () => void
}

const UNMETERED: EngineMeter = { refuel: () => 2 ** 30, outOfMemory: () => {} }

/** Shared by the engines of this thread; it holds code and no state. */
let compiled: object | null = null

/**
 * Creates an engine with its own memory of at most `memoryBytes` (raised to 16 MiB if lower). This is the effective
 * limit: QuickJS's own memory limit counts almost nothing in this build, because its allocator cannot report the size
 * of a block.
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
  runInContext(FROZEN_DATE, context)
  runInContext(
    `(function (exports, require, module, __filename, __dirname) {${readFileSync(path, "utf8")}\n})(exported.exports, require, exported, path, ".")`,
    context,
  )
  runInContext(START, context)
  if (loaded.engine === null) throw new Error("QuickJS could not be loaded", { cause: loaded.failure })
  loaded.engine.type = "sync"
  return loaded.engine
}
