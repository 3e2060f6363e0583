// Checks that each workload's `judge` method detects the anomalies that it exists to find.
import { expect, test } from "vitest"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { Batches } from "./batches.ts"
import { Counters } from "./counters.ts"
import { Increments } from "./increments.ts"
import { Registers } from "./registers.ts"
import { Truncations } from "./truncations.ts"
import type { Outcome, Rows, Session, Workload } from "./workload.ts"

const DONE: Outcome = { kind: "done", rows: [] }
const UNKNOWN: Outcome = { kind: "unknown", rows: [] }

/**
 * A fake server that returns the given outcomes in order, repeating the last one, and records the statements that it
 * receives.
 */
function server(...answers: readonly Outcome[]): Session & { readonly asked: string[] } {
  const asked: string[] = []
  return { asked, ask: (text) => Promise.resolve(answers[Math.min(asked.push(text), answers.length) - 1]!) }
}

async function steps(workload: Workload, session: Session, count: number): Promise<void> {
  const random = new SimulatedRandom(1)
  for (let step = 0; step < count; step++) await workload.step(1, session, random)
}

/** Returns the numbers of wrong and of unfinished findings. */
function verdict(workload: Workload, ...answers: readonly Rows[]): readonly [number, number] {
  const { wrong, unfinished } = workload.judge(answers)
  return [wrong.length, unfinished.length]
}

test("rows: lost, stale, torn, resurrected, and a view that differs", async () => {
  const workload = new Registers()
  const session = server(DONE)
  await steps(workload, session, 300)
  const rows = new Map<string, string[]>()
  for (const text of session.asked) {
    const id = /id = (\d+)|VALUES \((\d+)/
      .exec(text)!
      .slice(1)
      .find((found) => found !== undefined)!
    const [value] = /'b\d+'/.exec(text) ?? []
    if (value === undefined) rows.delete(id)
    else rows.set(id, [id, value.slice(2, -1), value])
  }
  const right = [...rows.values()]
  const [first, ...others] = right as [string[], ...string[][]]
  expect(verdict(workload, right, right)).toEqual([0, 0])
  expect(verdict(workload, others, others)).toEqual([1, 0])
  expect(verdict(workload, [[first[0]!, "1", "'b1'"], ...others], right)).toEqual([1, 2])
  expect(verdict(workload, [[first[0]!, first[1]!, "'b0'"], ...others], right)).toEqual([1, 2])
  expect(verdict(workload, right, others)).toEqual([0, 1])
  expect(verdict(workload, right, [...right, first])).toEqual([0, 1])
  // After a write of unknown outcome, the row may hold either that write or the last acknowledged one.
  await workload.step(1, server(UNKNOWN), { ...new SimulatedRandom(1), below: () => 7 } as never)
  const id = String(1 + workload.clients * 7)
  const rest = right.filter(([other]) => other !== id)
  for (const row of [[id, "301", "'b301'"], rows.get(id)]) {
    const now = row === undefined ? rest : [...rest, row]
    expect(verdict(workload, now, now)).toEqual([0, 0])
  }
})

test("conditional updates: lost, applied twice, and applied although reported as not applied", async () => {
  const workload = new Increments()
  const applied = { kind: "done", rows: [["true"]] } as const
  // A serial read first; then two are applied, one is not, one is uncertain.
  await steps(workload, server({ kind: "done", rows: [["null"]] }, applied), 1)
  await workload.step(1, server(applied), { below: () => 1 } as never)
  await workload.step(1, server({ kind: "done", rows: [["false", "7"]] }), { below: () => 1 } as never)
  await workload.step(1, server(UNKNOWN), { below: () => 1 } as never)
  const judge = (v: number, marks: string): number => verdict(workload, [["1", String(v), marks]])[0]
  expect([judge(2, "[1, 2]"), judge(3, "[1, 2, 4]")]).toEqual([0, 0])
  expect([
    judge(1, "[2]"),
    judge(3, "[1, 2, 2]"),
    judge(4, "[1, 2, 4, 4]"),
    judge(3, "[1, 2, 3]"),
    judge(3, "[1, 2]"),
  ]).toEqual([1, 1, 1, 1, 1])
  await expect(workload.step(1, server({ kind: "done", rows: [["1"]] }), { below: () => 0 } as never)).rejects.toThrow(
    "a serial read of row 1 gave 1 after 2 updates had been applied",
  )
})

test("counters: less than acknowledged, more than attempted", async () => {
  const workload = new Counters()
  const add = (outcome: Outcome): Promise<void> => workload.step(0, server(outcome), { below: () => 3 } as never)
  await add(DONE)
  await add(UNKNOWN)
  await add({ kind: "refused", rows: [] })
  const judge = (n: number): number => verdict(workload, [["3", String(n)]])[0]
  expect([3, 4, 8, 9].map(judge)).toEqual([1, 0, 0, 1])
})

test("batches: half applied after an acknowledgement, or after an unknown outcome", async () => {
  const workload = new Batches()
  await steps(workload, server(DONE, UNKNOWN), 2)
  expect(verdict(workload, [["1"]], [["-1"]])).toEqual([0, 0])
  expect(verdict(workload, [["1"], ["2"]], [["-1"], ["-2"]])).toEqual([0, 0])
  expect(verdict(workload, [["1"], ["2"]], [["-1"]])).toEqual([0, 1])
  expect(verdict(workload, [["1"]], [])).toEqual([1, 0])
  expect(verdict(workload, [], [])).toEqual([1, 0])
})

test("truncations: a resurrected row, a lost row, and a view that differs", async () => {
  const workload = new Truncations()
  const random = new SimulatedRandom(1)
  await workload.renew(server(DONE))
  const step = (client: number, ...outcomes: readonly Outcome[]): Promise<void> =>
    workload.step(client, server(...outcomes), random)
  for (let id = 1; id <= 10; id++) await step(0, id === 2 ? UNKNOWN : DONE)
  // This write begins before the TRUNCATE and ends after it, so its row may or may not exist.
  let answer = (_: Outcome): void => undefined
  const during = workload.step(
    1,
    {
      ask: () =>
        new Promise((resolve) => {
          answer = resolve
        }),
    },
    random,
  )
  await step(0, DONE, { kind: "done", rows: [["11"]] })
  answer(DONE)
  await during
  await step(1, DONE)
  const judge = (...ids: readonly number[]): readonly [number, number] =>
    verdict(
      workload,
      ids.map((id) => [String(id), "0"]),
      ids.map((id) => [String(id), "0"]),
    )
  expect([judge(12), judge(11, 12)]).toEqual([
    [0, 0],
    [0, 0],
  ])
  expect([judge(1, 12), judge(2, 12), judge(11)]).toEqual([
    [1, 0],
    [1, 0],
    [1, 0],
  ])
  expect(verdict(workload, [["12", "0"]], [])).toEqual([0, 1])
  // Truncate again. The read right after it still returns an old row.
  await expect(
    (async () => {
      for (let count = 0; count < 100; count++) await step(0, DONE, { kind: "done", rows: [["12", "0"]] })
    })(),
  ).rejects.toThrow("right after TRUNCATE: row 12, acknowledged before TRUNCATE was sent, is back")
})
