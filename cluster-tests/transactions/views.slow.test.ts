// A view that transactions can read equals its query, whatever replicas have missed.
import { expect, test, vi } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { operate, untilMembers } from "../simulated/members.ts"
import { BY_A, Bank, TOTALS, transaction } from "./bank.ts"
import { firstTable } from "../../data/rows/mutation-updates.ts"
import { hold } from "../simulated/hold-moves.ts"
import { RepairError } from "../../coordinator/repair/range-repair.ts"

const claim = (k: number): string =>
  transaction(
    `LET x = (SELECT k FROM ks.by_a WHERE a = 9 LIMIT 1); IF x IS NULL THEN UPDATE ks.t SET a = 9 WHERE k = ${k}; END IF`,
  )

/** Runs the statement without node 3, and keeps later reads from repairing that node. */
async function missedByNode3(bank: Bank, text: string): Promise<() => void> {
  const [restoreReads, restoreWrites] = [VERB.read, VERB.write].map((verb) => bank.drop(verb, [3]))
  await bank.prepare(text)
  restoreWrites!()
  return restoreReads!
}

test("of two rows that claim one key of a view, one gets it", async () => {
  const bank = await Bank.start([BY_A])
  const first = await bank.pause(1, claim(0), "decide")
  expect([await bank.ask(2, claim(1)), await first.resume()]).toEqual(["true", "false"])
  expect(await bank.serial("SELECT k FROM ks.by_a WHERE a = 9")).toBe("1")
})

test("writers to one group do not wait for each other", async () => {
  const bank = await Bank.start([TOTALS])
  const first = await bank.pause(1, "UPDATE ks.t SET a = 9 WHERE k = 0", "decide")
  expect([await bank.ask(3, "UPDATE ks.t SET a = 9 WHERE k = 1"), await first.resume()]).toEqual(["", ""])
  expect([1, 3].map((node) => bank.cluster.node(node).parts.transactions.restarts)).toEqual([0, 0])
  expect(await bank.serial("SELECT total FROM ks.totals WHERE a = 9")).toBe("200")
})

test("a replica that missed a transaction derives no key from two versions", async () => {
  const bank = await Bank.start(["pairs REFRESH ON COMMIT AS SELECT * FROM ks.t PRIMARY KEY ((a, b), k)"])
  await missedByNode3(bank, "UPDATE ks.t SET a = 9 WHERE k = 0")
  await bank.prepare("UPDATE ks.t SET b = 9 WHERE k = 0", "WAIT FOR VIEW ks.pairs")
  expect(await bank.serial("SELECT a, b FROM ks.pairs WHERE a IN (0, 9) AND b IN (0, 9)")).toBe("9 9")
})

test("a row leaves its old key although no base replica reaches the view", async () => {
  const bank = await Bank.start([BY_A], { nodes: 7 })
  bank.drop(VERB.view, [1, 2, 3, 4, 5, 6, 7])
  for (let a = 10; a < 30; a++) {
    await bank.prepare(`UPDATE ks.t SET a = ${a} WHERE k = 0`)
    expect(await bank.serial(`SELECT a FROM ks.by_a WHERE a IN (${a - 1}, ${a})`)).toBe(`${a}`)
  }
})

test("a view keeps the entries that one replica has missed when another is removed", async () => {
  const bank = await Bank.start([BY_A], { nodes: 5 })
  const { cluster } = bank
  const keys = Array.from({ length: 60 }, (_, at) => 10 + at)
  bank.drop(VERB.view, [1, 2, 3, 4, 5])
  const restore = await missedByNode3(
    bank,
    transaction(keys.map((k) => `UPDATE ks.t SET a = ${k} WHERE k = ${-k};`).join(" ")),
  )
  restore()
  for (const { parts } of cluster.running) parts.dirtyWork.stop()
  cluster.kill(5)
  await cluster.sleep(8000)
  await operate(cluster, 1, "removenode", { host: cluster.state.nodes.find(({ node }) => node === 5)!.hostId })
  await untilMembers(cluster, 4)
  for (const silent of [1, 2, 4]) {
    const heal = bank.drop(VERB.read, [silent])
    for (const a of keys) expect(await bank.serial(`SELECT k FROM ks.by_a WHERE a = ${a}`, 3)).toBe(`${-a}`)
    heal()
  }
})

test.each([BY_A, TOTALS])("a new view has no entry from an outdated replica: %s", async (view) => {
  const bank = await Bank.start()
  const restore = await missedByNode3(bank, "UPDATE ks.t SET a = 9 WHERE k = 0")
  restore()
  await bank.prepare(`CREATE MATERIALIZED VIEW ks.${view}`)
  expect(await bank.serial(`SELECT a FROM ks.${view.split(" ")[0]} WHERE a IN (0, 9)`)).toBe("9")
})

test.each(["read", "decide", "rows"] as const)(
  "a view is created while a transaction is at the step %s",
  async (step) => {
    const bank = await Bank.start([], { nodes: 7 })
    const stalled = await bank.pause(3, "UPDATE ks.t SET a = 9 WHERE k IN (0, 1, 2, 3)", step)
    await bank.createView(BY_A)
    bank.drop(VERB.view, [1, 2, 3, 4, 5, 6, 7])
    expect(await stalled.resume()).toBe("")
    expect(await bank.serial("SELECT a, k FROM ks.by_a WHERE a IN (0, 1, 2, 3, 9)")).toBe("9 0; 9 1; 9 2; 9 3")
  },
)

test("a new view becomes readable under constant writes", async () => {
  const bank = await Bank.start()
  let [isDone, count] = [false, 0]
  const writing = (async () => {
    for (; !isDone; count++)
      expect(await bank.send(3, transaction(`UPDATE ks.t SET v += 1, a = ${8 + (count % 2)} WHERE k = 0;`))).toBe("")
  })()
  await bank.createView(TOTALS)
  isDone = true
  await bank.cluster.wait(writing)
  expect(await bank.serial("SELECT total FROM ks.totals WHERE a IN (0, 8, 9)")).toBe(`${100 + count}`)
})

test("a view that is created while a node is down is not read before that node returns", async () => {
  const bank = await Bank.start()
  const read = "SELECT k FROM ks.by_a WHERE a = 1"
  bank.cluster.kill(3)
  await bank.cluster.sleep(8000)
  await bank.prepare(`CREATE MATERIALIZED VIEW ks.${BY_A}`)
  expect(await bank.serial(read)).toContain("waiting for materialized view ks.by_a to be built")
  await bank.cluster.restart(3)
  await bank.cluster.sleep(15_000)
  expect(await bank.serial(read)).toBe("1")
})

test("the repair for a new view is retried less often while it keeps failing", async () => {
  const bank = await Bank.start()
  const repair = vi
    .spyOn(bank.cluster.node(1).parts.repairs, "run")
    .mockRejectedValue(new RepairError("a disk is full"))
  await bank.prepare(`CREATE MATERIALIZED VIEW ks.${BY_A}`)
  await bank.cluster.sleep(120_000)
  expect(repair.mock.calls.length).toSatisfy((count) => count > 2 && count < 8)
  repair.mockRestore()
  await bank.cluster.sleep(130_000)
  expect(await bank.serial("SELECT k FROM ks.by_a WHERE a = 1")).toBe("1")
})

test("a new view gets no entry from a write that is older than the view and arrives late", async () => {
  const bank = await Bank.start()
  const { coordinator } = bank.cluster.node(2).parts
  const written = vi.spyOn(coordinator, "write")
  const restoreReads = [
    await missedByNode3(bank, "INSERT INTO ks.t (k, a) VALUES (9, 9)"),
    await missedByNode3(bank, "DELETE FROM ks.t WHERE k = 9"),
  ]
  const [, insertion] = written.mock.calls.find(
    ([, mutation]) => firstTable(mutation) === bank.cluster.table("ks", "t").id,
  )!
  for (const restore of restoreReads) restore()
  await bank.createView(BY_A)
  await bank.cluster.wait(Promise.resolve(bank.cluster.node(3).parts.coordinator.openCopySession().apply(insertion)))
  await bank.prepare("WAIT FOR VIEW ks.by_a")
  expect(await bank.serial("SELECT k FROM ks.by_a WHERE a = 9")).toBe("")
})

function startWithSpareNode(): Promise<Bank> {
  const configure = (node: number) => ({ hasViewExtensions: true, tokensPerNode: 2, joinRing: node !== 4 })
  return Bank.start([], { nodes: 4, configure })
}

const KEYS = Array.from({ length: 12 }, (_, at) => 10 + at).join(", ")

test("a joining node derives no entry from an old write that arrives before its ranges", async () => {
  const bank = await startWithSpareNode()
  const { cluster } = bank
  const written = vi.spyOn(cluster.node(2).parts.coordinator, "write")
  await bank.prepare(`UPDATE ks.t SET a = 9 WHERE k IN (${KEYS})`)
  const old = written.mock.calls.filter(([, mutation]) => firstTable(mutation) === cluster.table("ks", "t").id)
  await bank.prepare(`DELETE FROM ks.t WHERE k IN (${KEYS})`)
  await bank.createView(BY_A)
  for (const verb of [VERB.blocks, VERB.repairRows]) bank.drop(verb, [1, 2, 3, 4])
  await operate(cluster, 4, "join")
  await cluster.sleep(1000)
  expect(cluster.state.move).toMatchObject({ step: "copy" })
  for (const [, mutation] of old)
    await cluster.wait(Promise.resolve(cluster.node(4).parts.coordinator.openCopySession().apply(mutation)))
  await cluster.sleep(1000)
  expect(await bank.serial("SELECT k FROM ks.by_a WHERE a = 9")).toBe("")
})

test.each(["copy", "switch"] as const)("a view that is created in a join's step %s is ready after it", async (step) => {
  const bank = await startWithSpareNode()
  const { cluster } = bank
  await bank.prepare(`UPDATE ks.t SET a = 8, v = 1 WHERE k IN (${KEYS})`)
  const release = hold(cluster, step)
  await operate(cluster, 4, "join")
  await cluster.simulation.run(() => cluster.state.move?.step === step, { maxMs: 30_000 })
  await bank.prepare(`CREATE MATERIALIZED VIEW ks.${TOTALS}`, "UPDATE ks.t SET a = 9 WHERE k IN (10, 11, 12, 13, 14)")
  await cluster.sleep(10_000)
  release()
  await bank.prepare("WAIT FOR VIEW ks.totals")
  expect(await bank.serial("SELECT total FROM ks.totals WHERE a IN (8, 9)")).toBe("7; 5")
})

test("the unchanged cells that a transaction writes again do not cause a scrub", async () => {
  const bank = await Bank.start([BY_A])
  const [scrub, { id }] = [bank.cluster.node(1).store.scrub!, bank.cluster.table("ks", "t")]
  await bank.prepare("DELETE FROM ks.t WHERE k = 3")
  await bank.passDays(11)
  await bank.purge()
  expect(scrub.purgedUpTo(id)).not.toBeNull()
  for (const { parts } of bank.cluster.running) parts.dirtyWork.stop()
  await bank.prepare("UPDATE ks.t SET v = 1 WHERE k = 0")
  await bank.cluster.sleep(100)
  expect(scrub.lateRanges(id)).toEqual([])
})

test("rows move atomically to and from the null group of a view under 'sql'", async () => {
  const bank = await Bank.start(["sums REFRESH ON COMMIT AS SELECT a, sum(v) AS total FROM ks.t GROUP BY a"])
  const totals = async (): Promise<string[]> => [
    await bank.serial("SELECT total FROM ks.sums WHERE a IS NULL"),
    await bank.serial("SELECT total FROM ks.sums WHERE a = 1"),
  ]
  await missedByNode3(bank, "UPDATE ks.t SET a = null WHERE k IN (0, 1)")
  expect(await totals()).toEqual(["200", ""])
  await bank.prepare("UPDATE ks.t SET a = 1, v = 7 WHERE k = 0", "INSERT INTO ks.t (k, v) VALUES (9, 1)")
  expect(await totals()).toEqual(["101", "7"])
  await bank.prepare(
    "DELETE FROM ks.t WHERE k = 1",
    "UPDATE ks.t SET v = null WHERE k = 9",
    "UPDATE ks.t SET a = null WHERE k = 0",
  )
  expect(await totals()).toEqual(["7", ""])
})
