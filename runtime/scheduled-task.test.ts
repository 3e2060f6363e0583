import { expect, test } from "vitest"
import { ScheduledTask } from "./scheduled-task.ts"
import { SimulatedClock } from "./simulated/simulated-clock.ts"

class DiskError extends Error {}

/** A task whose runs take 100 ms and throw the next of `errors`, unless that is null. */
function startTask(errors: (Error | null)[], periodMs?: number) {
  const clock = new SimulatedClock()
  const [starts, bugs, lines]: [number[], unknown[], string[]] = [[], [], []]
  const run = async (): Promise<void> => {
    starts.push(Math.round(clock.monotonicMs() / 100) * 100)
    await clock.sleep(100)
    const error = errors.shift()
    if (error instanceof Error) throw error
  }
  const task = new ScheduledTask(clock, run, {
    doing: "Work",
    reportBug: (error) => void bugs.push(error),
    log: (line) => void lines.push(line),
    ...(periodMs === undefined ? {} : { periodMs }),
  })
  return { clock, task, starts, bugs, lines }
}

test("the earliest request wins, and a request during a run waits for its end", async () => {
  const { clock, task, starts } = startTask([])
  for (const ms of [900, 300, 600]) task.runAt(ms)
  clock.after(320, () => task.runAt(0))
  await clock.run(10_000)
  expect(starts).toEqual([300, 400])
})

test("a period counts from the end of a run, until the task is stopped during one", async () => {
  const { clock, task, starts } = startTask([], 500)
  task.runAfter(200)
  clock.after(1450, () => task.stop())
  await clock.run(10_000)
  expect(starts).toEqual([200, 800, 1400])
})

test("failures back off up to a limit, a request does not shorten the pause, and a success resets it", async () => {
  const error = new DiskError()
  const { clock, task, starts } = startTask([error, error, error, error, null, error])
  task.runAt(0)
  for (const ms of [500, 20_000]) clock.after(ms, () => task.runAt(0))
  await clock.run(60_000)
  expect(starts).toEqual([0, 1100, 3200, 7300, 11_400, 20_000, 21_100])
})

test("every failure is logged, and only bugs are reported", async () => {
  const bug = new TypeError("b")
  const { clock, task, bugs, lines } = startTask([new DiskError("a"), bug])
  task.start()
  await clock.run(10_000)
  expect(lines).toEqual(["Work interrupted, retrying: Error: a", "Work interrupted, retrying: TypeError: b"])
  expect(bugs).toEqual([bug])
})
