// Enforces determinism. Simulated code must not read a real clock, set a real timer or draw a real random number,
// because the run could then not be replayed from its seed. These stubs make such calls throw, even inside libraries.
// Work on the same thread that the simulation did not start is exempt, because it can outlive an earlier test: a
// driver's heartbeat can fire half a minute after its client was shut down.
//
// References captured before the stubs were installed keep working, such as the scheduler's setImmediate and the test
// runner's timers. `new Date(value)` is allowed, because it is only a conversion. Node.js modules are obtained through
// `process.getBuiltinModule`, because this folder must not import any.

/** Thrown when simulated code uses real time or randomness instead of the Clock and Random interfaces. */
export class AmbientError extends Error {
  override readonly name = "AmbientError"
}

/** Throws if the caller is part of the simulation. */
type Refuse = (what: string, replacement: string) => void

interface Stub {
  readonly target: object
  readonly key: string
  readonly replacement: string
}

/** Runs `simulation` with the stubs installed. REQUIRES: no other call is in progress. */
export async function withAmbientStubs<T>(simulation: () => Promise<T>): Promise<T> {
  const nodeProcess = globalThis.process
  const { syncBuiltinESMExports } = nodeProcess.getBuiltinModule("node:module")
  const { AsyncLocalStorage } = nodeProcess.getBuiltinModule("node:async_hooks")
  const isSimulated = new AsyncLocalStorage<true>()
  const refuse: Refuse = (what, replacement) => {
    if (isSimulated.getStore()) throw new AmbientError(`${what} in a simulation: use ${replacement}`)
  }
  const undo = stubs(nodeProcess, nodeProcess.getBuiltinModule("node:crypto")).map((stub) => install(stub, refuse))
  // This makes `import { randomBytes } from "node:crypto"` see the stubs too.
  syncBuiltinESMExports()
  try {
    return await isSimulated.run(true, simulation)
  } finally {
    for (const restore of undo.toReversed()) restore()
    syncBuiltinESMExports()
  }
}

function stubs(nodeProcess: NodeJS.Process, nodeCrypto: object): Stub[] {
  const timers = ["setTimeout", "setInterval", "setImmediate"].map((key) => ({
    target: globalThis,
    key,
    replacement: "Clock.after",
  }))
  const modules = ["node:timers", "node:timers/promises"].flatMap((name) => {
    const target = nodeProcess.getBuiltinModule(name) as object
    return ["setTimeout", "setInterval", "setImmediate"].map((key) => ({ target, key, replacement: "Clock.after" }))
  })
  // The module's own getRandomValues cannot be replaced; the global one can.
  const random = ["randomBytes", "randomFillSync", "randomFill", "randomInt", "randomUUID"]
  return [
    ...timers,
    ...modules,
    ...random.map((key) => ({ target: nodeCrypto, key, replacement: "Random" })),
    { target: Math, key: "random", replacement: "Random.float" },
    { target: globalThis.performance, key: "now", replacement: "Clock.monotonicMs" },
    { target: globalThis.crypto, key: "getRandomValues", replacement: "Random.bytes" },
    { target: globalThis.crypto, key: "randomUUID", replacement: "Random.uuid" },
    { target: globalThis.Date, key: "now", replacement: "Clock.nowMicros" },
    { target: globalThis, key: "Date", replacement: "Clock.nowMicros" },
    { target: nodeProcess.hrtime, key: "bigint", replacement: "Clock.monotonicMs" },
    { target: nodeProcess, key: "hrtime", replacement: "Clock.monotonicMs" },
  ]
}

function install({ target, key, replacement }: Stub, refuse: Refuse): () => void {
  return replace(
    target,
    key,
    new Proxy(Reflect.get(target, key) as () => unknown, {
      apply(real, self, args) {
        refuse(key, replacement)
        return Reflect.apply(real, self, args) as unknown
      },
      construct(real, args, newTarget) {
        if (args.length === 0) refuse(`new ${key}()`, replacement)
        return Reflect.construct(real, args, newTarget) as object
      },
    }),
  )
}

function replace(target: object, key: string, value: unknown): () => void {
  const own = Object.getOwnPropertyDescriptor(target, key)
  Object.defineProperty(target, key, { value, configurable: true, writable: true, enumerable: own?.enumerable ?? true })
  return () => {
    if (own === undefined) Reflect.deleteProperty(target, key)
    else Object.defineProperty(target, key, own)
  }
}
