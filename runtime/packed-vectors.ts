// Stores float vectors in WebAssembly memory and compares them all with a query vector, using SIMD instructions.
//
// Vectors are interleaved float by float in groups of eight. Each SIMD lane sums one vector in double precision and in
// element order, so the sums are bit-identical to those of a plain JavaScript loop.
//
// Memory layout: the query vector (`wanted`) as doubles, one double per vector for its sum, then the groups of eight.
// Pages that were never written use no physical memory.
import {
  type Code,
  type WasmFunction,
  add,
  below,
  branchIf,
  constant,
  doubles,
  instantiate,
  loop,
  wasmFunction,
  wasmModule,
} from "./wasm-assembler.ts"

const GROUP = 8
/** The accumulators. Each holds the sums of two vectors. */
const SUMS = ["sum0", "sum1", "sum2", "sum3"] as const
const PAGE_BYTES = 1 << 16

type Kernel = (wantedEnd: number, floats: number, out: number, outEnd: number) => number
interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer }
  readonly products: Kernel
  readonly distances: Kernel
}

export class PackedVectors {
  count = 0
  readonly #exports: Exports
  readonly #wanted: Float64Array
  readonly #sums: Float64Array
  readonly #floats: Float32Array

  /** Throws RangeError if the memory cannot be allocated. */
  constructor(dimension: number, capacity: number) {
    const room = Math.ceil(capacity / GROUP) * GROUP
    const floatsAt = 8 * (dimension + room)
    const pages = Math.ceil((floatsAt + 4 * dimension * room) / PAGE_BYTES)
    this.#exports = instantiate(wasmModule([kernel("products"), kernel("distances")], pages)) as Exports
    const { buffer } = this.#exports.memory
    this.#wanted = new Float64Array(buffer, 0, dimension)
    this.#sums = new Float64Array(buffer, 8 * dimension, room)
    this.#floats = new Float32Array(buffer, floatsAt, dimension * room)
  }

  /** Adds a vector of big-endian floats and returns its sum of squares. REQUIRES: `count` is below the capacity. */
  add(value: Uint8Array): number {
    const source = new DataView(value.buffer, value.byteOffset, value.length)
    const floats = this.#floats
    let squares = 0
    for (let from = 0, at = this.#startOf(this.count++); from < value.length; from += 4, at += GROUP) {
      const float = source.getFloat32(from)
      floats[at] = float
      squares += float * float
    }
    return squares
  }

  /** Returns a copy of the vectors [from, to), concatenated. */
  slice(from: number, to: number): Float32Array {
    const dimension = this.#wanted.length
    const out = new Float32Array((to - from) * dimension)
    for (let index = from, at = 0; index < to; index++) {
      const start = this.#startOf(index)
      for (let place = 0; place < dimension; place++) out[at++] = this.#floats[start + GROUP * place] as number
    }
    return out
  }

  /**
   * Returns each vector's dot product with `wanted`, or its squared distance from it. The result is valid until the
   * next call.
   */
  compare(wanted: Float32Array, by: "products" | "distances"): Float64Array {
    this.#wanted.set(wanted)
    const out = this.#sums.byteOffset
    this.#exports[by](this.#wanted.byteLength, this.#floats.byteOffset, out, out + 8 * this.count)
    return this.#sums.subarray(0, this.count)
  }

  #startOf(index: number): number {
    return (index - (index % GROUP)) * this.#wanted.length + (index % GROUP)
  }
}

function kernel(name: "products" | "distances"): WasmFunction {
  return wasmFunction(
    name,
    ["wantedEnd", "floats", "out", "outEnd"],
    ["place"],
    (local) => {
      const term = (pair: Code): Code =>
        name === "products"
          ? doubles.multiply(pair, local.get("wanted"))
          : [
              local.set("gap", doubles.subtract(pair, local.get("wanted"))),
              doubles.multiply(local.get("gap"), local.get("gap")),
            ]
      const group = loop((nextFloat) => [
        local.set("wanted", doubles.loadTwice(local.get("place"))),
        SUMS.map((sum, pair) =>
          local.set(sum, doubles.add(local.get(sum), term(doubles.loadFloats(local.get("floats"), 8 * pair)))),
        ),
        local.increase("floats", constant(4 * GROUP)),
        local.increase("place", constant(8)),
        branchIf(nextFloat, below(local.get("place"), local.get("wantedEnd"))),
      ])
      const groups = loop((nextGroup) => [
        SUMS.map((sum) => local.set(sum, doubles.zero)),
        local.set("place", constant(0)),
        group,
        SUMS.map((sum, pair) => doubles.store(add(local.get("out"), constant(16 * pair)), local.get(sum))),
        local.increase("out", constant(8 * GROUP)),
        branchIf(nextGroup, below(local.get("out"), local.get("outEnd"))),
      ])
      return [groups, constant(0)]
    },
    { wide: [...SUMS, "wanted", "gap"] },
  )
}
