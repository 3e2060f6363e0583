// One suite that runs against every clock, followed by tests specific to each implementation.
import { afterEach, describe, expect, it } from "vitest"
import type { Clock } from "./clock.ts"
import { MovableClock } from "./real/movable-clock.ts"
import { RealClock } from "./real/real-clock.ts"
import { SIMULATION_START_MICROS, SimulationStuck } from "./simulated/scheduler.ts"
import { SimulatedClock } from "./simulated/simulated-clock.ts"

interface Subject {
  readonly clock: Clock
  /** Waits until the condition holds. */
  until(condition: () => boolean): Promise<void>
}

function real(clock: Clock = new RealClock()): Subject {
  return {
    clock,
    async until(condition) {
      while (!condition()) await new Promise((resolve) => setTimeout(resolve, 1))
    },
  }
}

function simulated(): Subject {
  const clock = new SimulatedClock()
  return { clock, until: (condition) => clock.run(condition) }
}

describe.each([
  ["real", () => real()],
  ["movable", () => real(new MovableClock())],
  ["simulated", simulated],
] as const)("%s clock", (_name, create) => {
  it("returns wall time as integer microseconds", () => {
    const { clock } = create()
    const now = clock.nowMicros()
    expect(Number.isSafeInteger(now)).toBe(true)
    expect(now).toBeGreaterThan(Date.UTC(2024, 0) * 1000)
    expect(now).toBeLessThan(Date.UTC(2100, 0) * 1000)
  })

  it("never goes back", async () => {
    const { clock, until } = create()
    let previous = clock.monotonicMs()
    for (let i = 0; i < 50; i++) {
      let done = false
      clock.after(0.1, () => {
        done = true
      })
      await until(() => done)
      expect(clock.monotonicMs()).toBeGreaterThanOrEqual(previous)
      previous = clock.monotonicMs()
    }
  })

  it("calls back once, and never early", async () => {
    const { clock, until } = create()
    const start = clock.monotonicMs()
    const calledAfterMs: number[] = []
    // Spend time in this event loop iteration before setting the timers. Their delays must count from the call, not
    // from the start of the iteration.
    while (!(clock instanceof SimulatedClock) && clock.monotonicMs() < start + 5) {
      /* computing */
    }
    const set = clock.monotonicMs()
    for (const delayMs of [0, 1, 7.5, 20])
      clock.after(delayMs, () => calledAfterMs.push(clock.monotonicMs() - set - delayMs))
    await until(() => calledAfterMs.length === 4)
    for (const lateMs of calledAfterMs) expect(lateMs).toBeGreaterThanOrEqual(0)
  })

  it("calls back in deadline order", async () => {
    const { clock, until } = create()
    const order: number[] = []
    for (const delayMs of [30, 10, 20]) clock.after(delayMs, () => order.push(delayMs))
    await until(() => order.length === 3)
    expect(order).toEqual([10, 20, 30])
  })

  it("does not call a cancelled timer, and allows cancelling twice", async () => {
    const { clock, until } = create()
    const called: string[] = []
    const timer = clock.after(1, () => called.push("cancelled"))
    const done = clock.after(5, () => called.push("kept"))
    clock.cancel(timer)
    clock.cancel(timer)
    await until(() => called.length > 0)
    clock.cancel(done)
    expect(called).toEqual(["kept"])
  })

  it("runs atTurnEnd callbacks in order, after promise jobs", async () => {
    const { clock, until } = create()
    const order: string[] = []
    clock.after(0, () => order.push("timer"))
    clock.atTurnEnd(() => order.push("turn end 1"))
    clock.atTurnEnd(() => order.push("turn end 2"))
    void Promise.resolve()
      .then(() => order.push("job"))
      .then(() => order.push("job of a job"))
    order.push("now")
    await until(() => order.length === 6)
    // A real timer may fire before Node's check phase, so only the order of the other callbacks is asserted.
    expect(order.filter((what) => what !== "timer")).toEqual(["now", "job", "job of a job", "turn end 1", "turn end 2"])
  })

  it("defers an atTurnEnd callback that another one registers", async () => {
    const { clock, until } = create()
    const order: string[] = []
    clock.atTurnEnd(() => {
      clock.atTurnEnd(() => order.push("later"))
      order.push("first")
    })
    await until(() => order.length === 2)
    expect(order).toEqual(["first", "later"])
  })

  it("calls each atTurnEnd callback once over successive event loop iterations", async () => {
    const { clock, until } = create()
    const order: number[] = []
    for (const turn of [1, 2, 3]) {
      clock.atTurnEnd(() => order.push(turn))
      await until(() => order.length >= turn)
    }
    expect(order).toEqual([1, 2, 3])
  })

  it("repeats a periodic timer until it is cancelled, even from its own callback", async () => {
    const { clock, until } = create()
    const counts = { cancelled: 0, kept: 0 }
    const cancelled = clock.every(2, () => {
      if (++counts.cancelled === 3) clock.cancel(cancelled)
    })
    const kept = clock.every(4, () => counts.kept++)
    await until(() => counts.kept >= 6)
    clock.cancel(kept)
    expect(counts.cancelled).toBe(3)
  })

  it("sleeps", async () => {
    const { clock, until } = create()
    const start = clock.monotonicMs()
    let wokeMs = -1
    void clock.sleep(3).then(() => {
      wokeMs = clock.monotonicMs()
    })
    await until(() => wokeMs >= 0)
    expect(wokeMs - start).toBeGreaterThanOrEqual(3)
  })
})

describe("real clock", () => {
  const realNow = Date.now
  afterEach(() => {
    Date.now = realNow
  })

  it("follows a change of the system clock", () => {
    const clock = new RealClock()
    const before = clock.nowMicros()
    Date.now = () => realNow() + 3_600_000
    expect(clock.nowMicros() - before).toBeGreaterThan(3_599_000_000)
    Date.now = realNow
    expect(clock.nowMicros() - before).toBeLessThan(60_000_000)
  })

  it("is not set back by a pause between reading the wall clock and the monotonic clock", () => {
    Date.now = () => {
      Date.now = realNow
      const wallMs = realNow()
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3)
      return wallMs
    }
    const clock = new RealClock()
    const wallMs = Date.now()
    expect(clock.nowMicros() / 1000).toBeGreaterThan(wallMs - 1.5)
  })

  it("supports delays beyond the limit of setTimeout", async () => {
    const clock = new RealClock()
    let called = false
    const timer = clock.after(40 * 86_400_000, () => {
      called = true
    })
    // setTimeout would treat such a delay as 1 ms.
    await clock.sleep(10)
    clock.cancel(timer)
    expect(called).toBe(false)
  })
})

describe("movable clock", () => {
  it("shifts wall time by the given offset without affecting monotonic time", () => {
    const clock = new MovableClock()
    const [wall, monotonic] = [clock.nowMicros(), clock.monotonicMs()]
    clock.move(-3000, 0)
    expect(clock.nowMicros()).toBeLessThan(wall - 2_900_000)
    expect(clock.monotonicMs() - monotonic).toBeLessThan(100)
    clock.move(0, 0)
    expect(clock.nowMicros()).toBeGreaterThanOrEqual(wall)
  })

  it("fires timers in order when moved past their deadlines, and keeps later ones", async () => {
    const clock = new MovableClock()
    const [wall, monotonic] = [clock.nowMicros(), clock.monotonicMs()]
    const called: string[] = []
    clock.after(3_600_000, () => called.push("hour"))
    clock.after(7_200_000, () => called.push("two hours"))
    clock.after(60_000, () => called.push("minute"))
    const cancelled = clock.after(120_000, () => called.push("cancelled"))
    clock.cancel(cancelled)
    clock.move(0, 3_600_001)
    expect(clock.nowMicros() - wall).toBeGreaterThanOrEqual(3_600_000_000)
    expect(clock.monotonicMs() - monotonic).toBeGreaterThanOrEqual(3_600_000)
    await clock.sleep(20)
    expect(called).toEqual(["minute", "hour"])
    clock.move(-3_600_001, 3_600_001)
    expect(Math.abs(clock.nowMicros() - wall)).toBeLessThan(5_000_000)
    clock.move(0, 7_200_002)
    await clock.sleep(20)
    expect(called).toEqual(["minute", "hour", "two hours"])
    expect(() => clock.move(0, 1)).toThrow("time never moves backwards")
  })
})

describe("simulated clock", () => {
  it("starts at a fixed time and does not advance while promise jobs are pending", async () => {
    const clock = new SimulatedClock()
    expect(clock.nowMicros()).toBe(SIMULATION_START_MICROS)
    const seen: number[] = []
    clock.after(10, async () => {
      for (let i = 0; i < 1000; i++) await Promise.resolve()
      seen.push(clock.monotonicMs())
    })
    clock.after(10.001, () => seen.push(-1))
    await clock.run(20)
    expect(seen).toEqual([10, -1])
    expect(clock.monotonicMs()).toBe(20)
  })

  it("runs atTurnEnd callbacks after all events of the same microsecond", async () => {
    const clock = new SimulatedClock()
    const order: string[] = []
    for (const name of ["a", "b"]) {
      clock.after(1, () => {
        order.push(name)
        clock.atTurnEnd(() => order.push(`end ${name}`))
      })
    }
    await clock.run(2)
    expect(order).toEqual(["a", "b", "end a", "end b"])
  })

  it("does not fire the timers of a killed process", async () => {
    const clock = new SimulatedClock()
    const other = new SimulatedClock({ scheduler: clock.scheduler })
    const called: string[] = []
    clock.after(2, () => called.push("dead"))
    other.after(1, () => clock.kill())
    other.after(3, () => called.push("alive"))
    await other.run(5)
    expect(called).toEqual(["alive"])
  })

  it("throws when a condition can no longer become true", async () => {
    const clock = new SimulatedClock()
    clock.after(5, () => {})
    await expect(clock.run(() => false)).rejects.toThrow(SimulationStuck)
    const again = (): void => void clock.after(0, again)
    again()
    await expect(clock.run(() => false, { maxEvents: 1000 })).rejects.toThrow("too many events")
    await expect(clock.run(() => false, { maxMs: 0.5, maxEvents: 100_000 })).rejects.toThrow("the time is up")
  })

  it("applies its skew to wall time only", () => {
    const clock = new SimulatedClock({ skewMicros: -250 })
    expect(clock.nowMicros()).toBe(SIMULATION_START_MICROS - 250)
    expect(clock.monotonicMs()).toBe(0)
  })
})
