import { expect, test } from "vitest"
import { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import { BlockingReadPolicy } from "./blocking-read-policy.ts"

/**
 * Simulates a disk whose blocking reads take `readMs`. `blocking` runs a number of reads and returns how many of them
 * blocked.
 */
class Reads {
  readMs = 0
  #nowMs = 0
  readonly #policy: BlockingReadPolicy
  constructor(alwaysWait: boolean) {
    const clock = new SimulatedClock()
    clock.monotonicMs = () => this.#nowMs
    this.#policy = new BlockingReadPolicy(clock, alwaysWait)
  }
  blocking(reads: number, isAhead = false): number {
    let blocking = 0
    for (let read = 0; read < reads; read++) {
      if (this.#policy.shouldReadAsync()) continue
      blocking++
      const start = this.#policy.begin()
      this.#nowMs += this.readMs
      this.#policy.end(start, isAhead)
    }
    return blocking
  }
}

test("reads block on a fast disk and turn asynchronous on a slow one, which is probed ever less often", () => {
  const reads = new Reads(false)
  expect(reads.blocking(1000)).toBe(1000)
  reads.readMs = 8
  expect(reads.blocking(1)).toBe(1)
  expect(reads.blocking(200)).toBe(0)
  expect(reads.blocking(401)).toBe(1)
  expect(reads.blocking(100_000)).toBeLessThan(20)
  reads.readMs = 0.01
  reads.blocking(12_800)
  expect(reads.blocking(1000)).toBe(1000)
  // The back-off has been reset, so the next slow read causes only the initial 200 asynchronous reads.
  reads.readMs = 8
  expect(reads.blocking(1)).toBe(1)
  reads.readMs = 0.01
  expect(reads.blocking(1000)).toBe(800)
})

test("reads keep blocking when the thread is occasionally descheduled for 3 ms", () => {
  const reads = new Reads(false)
  for (let round = 0; round < 50; round++) {
    reads.readMs = 3
    expect(reads.blocking(1)).toBe(1)
    reads.readMs = 0.005
    expect(reads.blocking(300)).toBe(300)
  }
})

test("0.2 ms per block makes reads asynchronous, but 0.2 ms per read-ahead does not", () => {
  const reads = new Reads(false)
  reads.readMs = 0.2
  expect(reads.blocking(1000, true)).toBe(1000)
  expect(reads.blocking(100_000)).toBeLessThan(60)
})

test("a scan of cached data does not hide concurrent slow reads", () => {
  const reads = new Reads(false)
  let slow = 0
  for (let round = 0; round < 10_000; round++) {
    reads.readMs = 4
    slow += reads.blocking(1)
    reads.readMs = 0.02
    reads.blocking(9, true)
  }
  expect(slow).toBeLessThan(30)
})

test("with alwaysWait, no read blocks", () => {
  expect(new Reads(true).blocking(10)).toBe(0)
})
