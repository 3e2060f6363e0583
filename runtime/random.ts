/**
 * The only source of randomness, so that a simulation can be replayed from its seed. `child` returns an independent
 * generator, which in a simulation is determined by the seed and the name.
 */
export interface Random {
  /** An unsigned 32-bit integer. */
  uint32(): number
  /** A float in [0, 1). */
  float(): number
  /** An integer in [0, bound). */
  below(bound: number): number
  bytes(count: number): Buffer
  /** A version 4 UUID in its canonical text form. */
  uuid(): string
  child(name: string): Random
}
