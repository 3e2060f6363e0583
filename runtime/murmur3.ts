// The hash of Cassandra's partitioner: the first half of MurmurHash3 x64 128 with seed 0. It is written in WebAssembly,
// because JavaScript has no fast 64-bit product, and a scan hashes the key of every partition.
//
// Blocks of 16 bytes are mixed into h1 and h2. The last 0-15 bytes are XORed in as SIGNED bytes, so a byte above 0x7f also
// flips all higher bits. This deviates from standard MurmurHash3, but Cassandra's tokens depend on it.
import {
  type Code,
  above,
  add,
  and,
  below,
  branchIf,
  constant,
  instantiate,
  longs,
  loop,
  subtract,
  wasmFunction,
  wasmModule,
  when,
} from "./wasm-assembler.ts"

const C1 = 0x87c37b91114253d5n
const C2 = 0x4cf5ad432745937fn
const PAGE_BYTES = 1 << 16
/** The memory holds the hash, and then the input. */
const INPUT_AT = 8
/** Up to this size, a loop copies faster than a native call. */
const SHORT_BYTES = 64

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number }
  hash(length: number): number
}

export class Murmur3 {
  readonly #exports = instantiate(program()) as Exports
  #bytes = new Uint8Array(this.#exports.memory.buffer)
  #words = new Uint32Array(this.#exports.memory.buffer)

  /** The unsigned low half of the last hash. */
  get low(): number {
    return this.#words[0] as number
  }

  /** Hashes `source[from, from + length)`, and returns the signed high half. */
  hash(source: Uint8Array, from: number, length: number): number {
    const bytes = this.#bytes
    if (length > SHORT_BYTES) this.#copy(source.subarray(from, from + length))
    else for (let at = 0; at < length; at++) bytes[INPUT_AT + at] = source[from + at] as number
    this.#exports.hash(length)
    return (this.#words[1] as number) | 0
  }

  #copy(input: Uint8Array): void {
    const missing = INPUT_AT + input.length - this.#bytes.length
    if (missing > 0) {
      const { memory } = this.#exports
      memory.grow(Math.ceil(missing / PAGE_BYTES))
      this.#bytes = new Uint8Array(memory.buffer)
      this.#words = new Uint32Array(memory.buffer)
    }
    this.#bytes.set(input, INPUT_AT)
  }
}

function program(): Uint8Array {
  const { multiply, rotateLeft, xor } = longs
  const mixed = {
    h1: (k: Code): Code => multiply(rotateLeft(multiply(k, C1), 31n), C2),
    h2: (k: Code): Code => multiply(rotateLeft(multiply(k, C2), 33n), C1),
  }
  const hash = wasmFunction(
    "hash",
    ["length"],
    ["at", "tail", "end"],
    (local) => {
      const [at, tail, end] = [local.get("at"), local.get("tail"), local.get("end")]
      const [h1, h2, k] = [local.get("h1"), local.get("h2"), local.get("k")]
      const mixWord = (h: "h1" | "h2", bits: bigint, other: Code, offset: bigint): Code => {
        const sum = longs.add(rotateLeft(xor(local.get(h), mixed[h](longs.load(at))), bits), other)
        return [local.set(h, longs.add(multiply(sum, 5n), longs.constant(offset))), local.increase("at", constant(8))]
      }
      // Takes the bytes from `end` down to `start`.
      const mixTail = (h: "h1" | "h2", start: Code): Code =>
        when(above(end, start), [
          local.set("k", longs.constant(0n)),
          loop((again) => [
            local.set("end", subtract(end, constant(1))),
            local.set("k", xor(longs.shiftLeft(k, 8n), longs.loadSigned8(end))),
            branchIf(again, above(end, start)),
          ]),
          local.set(h, xor(local.get(h), mixed[h](k))),
        ])
      const finalMix = (h: "h1" | "h2"): Code => {
        const folded = xor(local.get(h), longs.shiftRight(local.get(h), 33n))
        const products = [0xff51afd7ed558ccdn, 0xc4ceb9fe1a85ec53n].map((factor) => multiply(folded, factor))
        return [...products, folded].map((value) => local.set(h, value))
      }
      const length = longs.of(local.get("length"))
      return [
        local.set("at", constant(INPUT_AT)),
        local.set("end", add(at, local.get("length"))),
        local.set("tail", add(at, and(local.get("length"), constant(~15)))),
        when(
          below(at, tail),
          loop((again) => [
            mixWord("h1", 27n, h2, 0x52dce729n),
            mixWord("h2", 31n, h1, 0x38495ab5n),
            branchIf(again, below(at, tail)),
          ]),
        ),
        mixTail("h2", add(tail, constant(8))),
        mixTail("h1", tail),
        local.set("h1", longs.add(xor(h1, length), xor(h2, length))),
        local.set("h2", longs.add(xor(h2, length), h1)),
        finalMix("h1"),
        finalMix("h2"),
        longs.store(constant(0), longs.add(h1, h2)),
        constant(0),
      ]
    },
    { long: ["h1", "h2", "k"] },
  )
  return wasmModule([hash], 1)
}
