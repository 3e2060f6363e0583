// The locks on whole tables, and those that writers take only once a view has been read.
import { expect, test, vi } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { CONSISTENCY, OverloadedError } from "../../cql/errors.ts"
import { firstTable } from "../../data/rows/mutation-updates.ts"
import { mutationTokenHigh, mutationTokenLow } from "../../data/rows/mutation.ts"
import { operate, untilMembers } from "../simulated/members.ts"
import { holdRecompilation, omitStamps } from "../simulated/previous-release.ts"
import { Bank, TOTALS, transaction, transfer } from "./bank.ts"
import { TruncationBarrier } from "../../coordinator/cluster/truncation-barrier.ts"
import { Blockers } from "../../coordinator/transactions/blockers.ts"
import { TotalsAttempt } from "../../coordinator/views/totals/totals-attempt.ts"

const ON = "ALTER TABLE ks.t WITH serial_scans = true"
const OFF = "ALTER TABLE ks.t WITH serial_scans = false"
const SUM = "SELECT sum(v) FROM ks.t"
const MIXED = "mixed REFRESH ON COMMIT AS SELECT b, sum(v) AS total, count(DISTINCT a) AS n FROM ks.t GROUP BY b"
const READ_MIXED = "SELECT total FROM ks.mixed WHERE b = 0"
const STAGED = "staged REFRESH ON COMMIT AS SELECT sum(s) AS total FROM (SELECT a, max(v) AS s FROM ks.t GROUP BY a) g"
const READ_STAGED = "SELECT total FROM ks.staged"

/** Returns the replicas of each lock that the statement takes. */
async function locksOf(bank: Bank, text: string): Promise<string[]> {
  const { coordinator, metadata } = bank.cluster.node(2)
  // After a drain, the first attempt finds its lane closed.
  await bank.prepare(text)
  await bank.cluster.sleep(50)
  const written = vi.spyOn(coordinator, "write")
  await bank.prepare(text)
  const intents = written.mock.calls.flatMap(([, mutation, , , , { isSynced }]) =>
    isSynced === true && firstTable(mutation) === bank.cluster.table("ks", "$intents").id ? [mutation] : [],
  )
  written.mockRestore()
  return intents.map((each) =>
    metadata.current().placement("ks", mutationTokenHigh(each), mutationTokenLow(each)).write.toSorted().join(),
  )
}

/** Delays the reads of ks.t that node 1 coordinates. */
async function startWithSlowScans(delayMs: number): Promise<Bank> {
  const bank = await Bank.start()
  await bank.prepare(ON, transaction("SELECT v FROM ks.t;"))
  const { coordinator } = bank.cluster.node(1)
  const read = coordinator.read.bind(coordinator)
  vi.spyOn(coordinator, "read").mockImplementation((...request) =>
    request[0].table.name === "t" ? void coordinator.clock.after(delayMs, () => read(...request)) : read(...request),
  )
  return bank
}

test("a writer locks a table only with the option, once, and on the replicas of its partition", async () => {
  const bank = await Bank.start([], { nodes: 6 })
  await bank.prepare(ON)
  expect(await bank.ask(2, "DESCRIBE TABLE ks.t")).toContain("AND serial_scans = true")
  for (let k = 0; k < 12; k++) {
    const [partition, ...others] = await locksOf(bank, `UPDATE ks.t SET v = 1 WHERE k = ${k}`)
    expect(others).toEqual([partition])
  }
  expect(await locksOf(bank, transfer(1))).toHaveLength(3)
  await bank.prepare(OFF)
  expect(await locksOf(bank, transfer(1))).toHaveLength(2)
})

test("a view without a stamp keeps its cost and its statements until a transaction reads it", async () => {
  const bank = await Bank.start()
  const { cluster } = bank
  const alter = (isOn: boolean): string => `ALTER MATERIALIZED VIEW ks.mixed WITH synchronous_updates = ${isOn}`
  holdRecompilation()
  omitStamps(cluster)
  for (const text of [`CREATE MATERIALIZED VIEW ks.${MIXED}`, "WAIT FOR VIEW ks.mixed"])
    expect(await bank.ask(1, text)).toBe("")
  const repair = vi.spyOn(cluster.node(1).parts.repairs, "repair")
  await bank.prepare(alter(false), alter(true), "WAIT FOR VIEW ks.mixed")
  expect(repair).toHaveBeenCalled()
  expect(await locksOf(bank, transfer(1))).toHaveLength(2)
  expect(await bank.serial(READ_MIXED)).toBe("400")
  expect(await locksOf(bank, transfer(1))).toHaveLength(4)
  expect(await bank.ask(2, alter(false))).toContain("must stay synchronous")
})

test("the first read of a view finishes a commit that is half applied", async () => {
  const bank = await Bank.start([MIXED])
  await bank.pause(1, transfer(5), "rows")
  expect(await bank.serial(READ_MIXED)).toBe("400")
})

test("the first scan after the option returns finishes a commit that is half applied", async () => {
  const bank = await Bank.start()
  await bank.prepare(ON, transaction("SELECT v FROM ks.t;"), OFF)
  await bank.pause(1, transfer(5), "rows")
  await bank.prepare(ON)
  expect(await bank.serial(SUM)).toBe("400")
})

test("the first scan after a range movement finishes the commits that are half applied", async () => {
  const configure = (node: number) => ({ hasViewExtensions: true, tokensPerNode: 2, joinRing: node !== 4 })
  const bank = await Bank.start([], { nodes: 4, configure })
  const { cluster } = bank
  await operate(cluster, 4, "join")
  await untilMembers(cluster, 4)
  await bank.prepare(ON, transaction("SELECT v FROM ks.t;"))
  for (const { parts } of cluster.running) vi.spyOn(parts.transactions, "tick").mockReturnValue()
  for (let k = 10; k < 18; k++)
    await bank.pause(
      1,
      transaction(`UPDATE ks.t SET v = 1 WHERE k = ${k}; UPDATE ks.t SET v = -1 WHERE k = ${-k};`),
      "rows",
    )
  await operate(cluster, 4, "decommission")
  await untilMembers(cluster, 3)
  expect(await bank.serial(SUM)).toBe("400")
})

test("a scan fails if its coordinator has not heard that the option is gone", async () => {
  const bank = await Bank.start()
  const scan = transaction("SELECT v FROM ks.t;")
  await bank.prepare(ON, scan)
  const reader = await bank.pause(3, scan, "read")
  bank.drop(VERB.metadata, [3])
  void bank.send(1, OFF)
  await bank.cluster.sleep(200)
  await bank.pause(1, transfer(5), "rows")
  expect(await reader.resume()).toMatch(/^error/)
})

test("of two transactions that scan for a value and then write it, one does", async () => {
  const bank = await Bank.start([TOTALS])
  const claim = (k: number): string =>
    transaction(
      `LET x = (SELECT a FROM ks.totals WHERE total = 9 LIMIT 1); IF x IS NULL THEN INSERT INTO ks.t (k, a, v) VALUES (${k}, ${k}, 9); END IF`,
    )
  await bank.prepare(ON, transaction("SELECT v FROM ks.t;"))
  const outcomes = await bank.cluster.wait(Promise.all([bank.send(1, claim(7)), bank.send(3, claim(8))]))
  expect(outcomes.toSorted()).toEqual(["false", "true"])
  expect(await bank.serial("SELECT count(*) FROM ks.t")).toBe("5")
})

test("a row with many elements takes one lock on a view that unnests them", async () => {
  const bank = await Bank.start()
  await bank.prepare("ALTER TABLE ks.t ADD s set<int>")
  await bank.createView("elements REFRESH ON COMMIT AS SELECT e, k FROM ks.t, UNNEST(s) AS e PRIMARY KEY (e, k)")
  const fill = `UPDATE ks.t SET s = {${Array.from({ length: 40 }, (_, at) => at).join()}} WHERE k IN (0, 1)`
  const read = "SELECT k FROM ks.elements WHERE e = 7"
  expect(await bank.serial(read)).toBe("")
  await bank.pause(1, fill, "rows")
  expect(await bank.serial(read)).toBe("0; 1")
  expect(await locksOf(bank, fill)).toHaveLength(3)
})

test("continuous scans leave writers their turns", async () => {
  const bank = await startWithSlowScans(200)
  let [writes, scans] = [0, 0]
  const scan = async (): Promise<void> => {
    for (; scans < 8; scans++) expect(await bank.send(1, SUM, CONSISTENCY.serial)).toBe("400")
  }
  const write = async (): Promise<void> => {
    for (; scans < 8; writes++) expect(await bank.send(3, transfer(1))).toBe("")
  }
  await bank.cluster.wait(Promise.all([write(), scan(), scan()]))
  expect(writes).toBeGreaterThan(2 * scans)
})

test("a reader of stages sees the commits between its first wait and its lock", async () => {
  const bank = await Bank.start()
  await bank.prepare(ON)
  await bank.createView(STAGED)
  const read = transaction(`${READ_STAGED};`)
  expect(await bank.ask(1, read)).toBe("400")
  const reader = await bank.pause(1, read, "announce")
  await bank.prepare(...[1, 2, 3, 4, 5, 6].map((v) => `UPDATE ks.t SET v = ${v} WHERE k = 1`))
  expect(await reader.resume()).toBe("306")
})

test("a reader of stages names a node that is down, and holds back no writer", async () => {
  const bank = await Bank.start()
  const { cluster } = bank
  await bank.prepare(ON)
  await bank.createView(STAGED)
  expect(await bank.serial(READ_STAGED)).toBe("400")
  cluster.kill(3)
  const failed = cluster.client(1).query(READ_STAGED, { consistency: CONSISTENCY.serial })
  // The read may fail before the write ends.
  failed.catch(() => undefined)
  expect(await bank.ask(2, transfer(1))).toBe("")
  await expect(cluster.wait(failed)).rejects.toThrow(OverloadedError)
  await expect(failed).rejects.toThrow("10.0.0.3")
})

test("writers abort a slow scan each time, and its error says so", async () => {
  const bank = await startWithSlowScans(1600)
  const { cluster } = bank
  let outcome: unknown
  void cluster
    .client(1)
    .query(SUM, { consistency: CONSISTENCY.serial })
    .catch((error: unknown) => error)
    .then((result) => (outcome = result))
  for (; outcome === undefined; await cluster.sleep(200)) await bank.prepare(transfer(1))
  expect(outcome).toBeInstanceOf(OverloadedError)
  expect(String(outcome)).toContain("which writers take back")
})

test("a scan recovers the table locks of a dead coordinator together", async () => {
  const bank = await Bank.start([], { nodes: 6, configure: () => ({ hasViewExtensions: true, tokensPerNode: 8 }) })
  await bank.prepare(ON, transaction("SELECT v FROM ks.t;"))
  for (let k = 10; k < 34; k++) await bank.pause(1, `UPDATE ks.t SET v = 1 WHERE k = ${k}`, "read")
  bank.cluster.kill(1)
  await bank.cluster.sleep(15_000)
  expect(await bank.serial(SUM)).toBe("400")
})

test("a restarted reader of stages waits for them outside its coordinator's queue", async () => {
  const bank = await Bank.start()
  await bank.prepare(ON)
  await bank.createView(STAGED)
  expect(await bank.serial(READ_STAGED)).toBe("400")
  const waits = vi.spyOn(bank.cluster.node(2).parts.viewJobs.waits, "forRead")
  waits.mockResolvedValueOnce().mockReturnValue(new Promise(() => {}))
  await bank.pause(1, "UPDATE ks.t SET v = 1 WHERE k = 9", "read")
  void bank.send(2, transaction(`LET x = (SELECT v FROM ks.t WHERE k = 0); ${READ_STAGED};`))
  await bank.cluster.simulation.run(() => waits.mock.calls.length > 1, { maxMs: 3000 })
  expect(await bank.ask(2, "UPDATE ks.t SET v = 1 WHERE k = 0")).toBe("")
})

test("totals do not answer from replicas that are halfway through TRUNCATE", async () => {
  const bank = await Bank.start()
  await bank.prepare(ON)
  await bank.createView("sums REFRESH ON COMMIT AS SELECT sum(v) AS total FROM ks.t WITH aggregation = 'totals'")
  expect(await bank.serial("SELECT total FROM ks.sums")).toBe("400")
  const { id } = bank.cluster.table("ks", "t")
  const emptied = vi.spyOn(TruncationBarrier.prototype, "isEmptied").mockImplementation((table) => table === id)
  const answer = await bank.serial("SELECT total FROM ks.sums")
  emptied.mockRestore()
  expect(answer).toMatch(/^error/)
})

test("a lock that a transaction left after many aborts delays a scan no longer than any other", async () => {
  const bank = await Bank.start()
  const { cluster } = bank
  await bank.prepare(ON, transaction("SELECT v FROM ks.t;"))
  await bank.pause(1, transfer(5), "read")
  await cluster.sleep(6000)
  const { outlast } = Blockers.prototype
  const watched = vi.spyOn(Blockers.prototype, "outlast").mockImplementation(function (
    this: Blockers,
    keyspace,
    intent,
  ) {
    return outlast.call(this, keyspace, { ...intent, aborts: 4 })
  })
  const [answer, waits] = [await bank.serial(SUM), watched.mock.calls.length]
  watched.mockRestore()
  expect([answer, waits > 0]).toEqual(["400", true])
})

test("a wait for a quorum does not need the check of a view with parts for transactions, which needs every node", async () => {
  const bank = await Bank.start()
  vi.spyOn(bank.cluster.node(1).parts.repairs, "repair").mockReturnValue(new Promise(() => {}))
  for (const text of [
    `CREATE MATERIALIZED VIEW ks.${MIXED}`,
    "WAIT FOR VIEW ks.mixed USING CONSISTENCY QUORUM AND TIMEOUT 20s",
  ])
    expect(await bank.ask(1, text)).toBe("")
})

test("a serial read of totals names them when it times out", async () => {
  const bank = await Bank.start()
  await bank.prepare(ON)
  await bank.createView("sums REFRESH ON COMMIT AS SELECT sum(v) AS total FROM ks.t WITH aggregation = 'totals'")
  const choice = vi.spyOn(TotalsAttempt.prototype, "chooseReplicas").mockReturnValue(new Promise(() => {}))
  const outcome = await bank.serial("SELECT total FROM ks.sums").finally(() => choice.mockRestore())
  expect(outcome).toContain("waiting for replicas to count the rows of ks.sums")
})
