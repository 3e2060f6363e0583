import { expect, test } from "vitest"
import { SimulatedClock } from "../../runtime/simulated/simulated-clock.ts"
import { ReadPace } from "./read-pace.ts"

/** A disk whose blocking reads take `readMs`: of so many reads, how many blocked. */
class Reads {
  readMs = 0
  #nowMs = 0
  readonly #pace: ReadPace
  constructor(alwaysWait: boolean) {
    const clock = new SimulatedClock()
    clock.monotonicMs = () => this.#nowMs
    this.#pace = new ReadPace(clock, alwaysWait)
  }
  blocking(reads: number, isAhead = false): number {
    let blocking = 0
    for (let read = 0; read < reads; read++) {
      if (this.#pace.shouldWait()) continue
      blocking++
      const start = this.#pace.begin()
      this.#nowMs += this.readMs
      this.#pace.end(start, isAhead)
    }
    return blocking
  }
}

test("quick reads block, slow ones wait, and the disk is tried ever more rarely while it stays slow", () => {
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
  // One slow read later it is as careful as at first.
  reads.readMs = 8
  expect(reads.blocking(1)).toBe(1)
  reads.readMs = 0.01
  expect(reads.blocking(1000)).toBe(800)
})

test("a thread that loses its core for 3 ms now and then goes on blocking", () => {
  const reads = new Reads(false)
  for (let round = 0; round < 50; round++) {
    reads.readMs = 3
    expect(reads.blocking(1)).toBe(1)
    reads.readMs = 0.005
    expect(reads.blocking(300)).toBe(300)
  }
})

test("a disk of which every block takes 0.2 ms is waited for, but not one that takes that long to read ahead", () => {
  const reads = new Reads(false)
  reads.readMs = 0.2
  expect(reads.blocking(1000, true)).toBe(1000)
  expect(reads.blocking(100_000)).toBeLessThan(60)
})

test("a scan of what is cached does not hide slow reads beside it", () => {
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

test("told to wait, it always does", () => {
  expect(new Reads(true).blocking(10)).toBe(0)
})
