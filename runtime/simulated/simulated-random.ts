// A seeded random generator: sfc32 (Chris Doty-Humphrey's Small Fast Counter, with 128 bits of state), initialized from
// the MD5 of a name. A child's name is its parent's name plus its own, so its sequence does not depend on how many
// numbers other generators have drawn.
import { md5 } from "../pure.ts"
import { RandomBase } from "../random-base.ts"
import type { Random } from "../random.ts"

export class SimulatedRandom extends RandomBase {
  readonly #name: string
  #a: number
  #b: number
  #c: number
  #counter = 1

  constructor(seed: number | string) {
    super()
    this.#name = String(seed)
    const state = md5(this.#name)
    this.#a = state.readInt32LE(0)
    this.#b = state.readInt32LE(4)
    this.#c = state.readInt32LE(8)
    // Mix the state before returning the first number.
    for (let round = 0; round < 12; round++) this.uint32()
  }

  override uint32(): number {
    const sum = (((this.#a + this.#b) | 0) + this.#counter) | 0
    this.#counter = (this.#counter + 1) | 0
    this.#a = this.#b ^ (this.#b >>> 9)
    this.#b = (this.#c + (this.#c << 3)) | 0
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + sum) | 0
    return sum >>> 0
  }

  override child(name: string): Random {
    return new SimulatedRandom(`${this.#name}/${name}`)
  }
}
