// Stops, kills or cuts off a coordinator at each step of a transaction, and checks what the others then see.
import { expect, test } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { Quorums } from "../../coordinator/transactions/quorums.ts"
import { scanState } from "../../coordinator/transactions/state-rows.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { transactionFamilies } from "../../node/metrics/transaction-metrics.ts"
import { BALANCES, Bank, STEPS, TOTALS, transaction, transfer } from "./bank.ts"

const PLAIN = "SELECT v FROM ks.t WHERE k IN (0, 1)"
const TOTAL = "SELECT total FROM ks.totals WHERE a IN (0, 1)"

test.each(STEPS)("a coordinator that stalls at the step %s loses no update", async (step) => {
  const bank = await Bank.start([TOTALS])
  const stalled = await bank.pause(1, transfer(1), step)
  expect(await bank.ask(2, transfer(10))).toBe("")
  expect(await stalled.resume()).toBe("")
  expect([await bank.ask(3, BALANCES), await bank.serial(TOTAL)]).toEqual(["89; 111", "89; 111"])
})

test.each(STEPS)("a coordinator that dies at the step %s leaves all or nothing, and no lock", async (step) => {
  const bank = await Bank.start([TOTALS])
  await bank.pause(1, transfer(1), step)
  bank.cluster.powerLoss(1)
  const expected = STEPS.indexOf(step) > STEPS.indexOf("decide") ? "99; 101" : "100; 100"
  expect([await bank.serial(TOTAL), await bank.ask(3, BALANCES)]).toEqual([expected, expected])
  expect(await bank.ask(2, transfer(10))).toBe("")
})

test("a row is read only after its lock is granted", async () => {
  const bank = await Bank.start()
  const first = await bank.pause(1, transaction("UPDATE ks.t SET v += 1 WHERE k = 0;"), "announce")
  expect([await bank.ask(2, transfer(10)), await first.resume()]).toEqual(["", ""])
  expect(await bank.ask(3, BALANCES)).toBe("91; 110")
})

test("a reader that has lost its locks starts again", async () => {
  const bank = await Bank.start()
  const reader = await bank.pause(1, BALANCES, "read", 1)
  expect(await bank.ask(2, transfer(10))).toBe("")
  expect(await reader.resume()).toBe("90; 110")
})

// A power loss keeps a random part of the unsynced writes, so only about one seed in three would lose an unsynced lock.
const POWER_LOSS_SEEDS = Array.from({ length: 12 }, (_, at) => at + 1)

test.each(POWER_LOSS_SEEDS)("locks survive a power loss of their replicas, seed %i", async (seed) => {
  const bank = await Bank.start([], { seed })
  const { cluster } = bank
  cluster.node(1).parts.timeouts.readMs = 60_000
  const stalled = await bank.pause(1, transfer(1), "decide")
  cluster.partition([1], [2, 3])
  for (const node of [2, 3]) cluster.powerLoss(node)
  await cluster.wait(Promise.all([2, 3].map((node) => cluster.startNode(node))))
  await cluster.sleep(3000)
  expect(await bank.ask(2, transfer(10))).toBe("")
  cluster.heal()
  await cluster.sleep(3000)
  expect(await stalled.resume()).toBe("")
  expect(await bank.ask(3, BALANCES)).toBe("89; 111")
})

test("a commit is kept until it is applied, while its coordinator runs other transactions", async () => {
  const bank = await Bank.start()
  await bank.pause(1, transfer(1), "rows")
  expect(await bank.ask(1, transfer(1, 2, 3))).toBe("")
  bank.cluster.kill(1)
  expect(await bank.ask(2, BALANCES)).toBe("99; 101")
})

test.each([0, 30])("the sweep finishes a commit after all nodes lost power for %i days", async (days) => {
  const bank = await Bank.start([TOTALS])
  const { cluster } = bank
  await bank.pause(1, transfer(1), "rows")
  expect(await bank.ask(2, PLAIN)).toBe("100; 101")
  for (const node of [1, 2, 3]) cluster.powerLoss(node)
  await bank.passDays(days)
  await cluster.wait(Promise.all([1, 2, 3].map((node) => cluster.startNode(node))))
  await cluster.sleep(30_000)
  expect([await bank.ask(2, PLAIN), await bank.ask(2, TOTAL)]).toEqual(["99; 101", "99; 101"])
})

test("a coordinator that wakes after its row was deleted and purged does not bring it back", async () => {
  const bank = await Bank.start()
  const stalled = await bank.pause(1, transfer(1), "rows")
  await bank.prepare("DELETE FROM ks.t WHERE k = 0")
  await bank.passDays(11)
  await bank.purge()
  expect(await stalled.resume()).toContain("The transaction is committed")
  await bank.cluster.sleep(20_000)
  expect(await bank.ask(2, PLAIN, CONSISTENCY.all)).toBe("101")
})

test("transactions keep their order after one through a clock that is ahead", async () => {
  const bank = await Bank.start([TOTALS])
  await bank.prepare("ALTER TABLE ks.t ADD l list<int>")
  const { clock } = bank.cluster.node(3).process
  clock.skewMicros = 86_400e6
  expect(await bank.ask(3, "UPDATE ks.t SET v = 1, l = [1] WHERE k = 0")).toBe("")
  clock.skewMicros = 0
  await bank.prepare("UPDATE ks.t SET v = 2, l += [2] WHERE k = 0", "UPDATE ks.t SET l = [0] + l WHERE k = 0")
  expect([await bank.serial("SELECT v, l FROM ks.t WHERE k = 0"), await bank.serial(TOTAL)]).toEqual([
    "2 [0, 1, 2]",
    "2; 100",
  ])
})

test("a tombstone with a future timestamp stays until that time", async () => {
  const bank = await Bank.start()
  await bank.prepare("ALTER TABLE ks.t WITH gc_grace_seconds = 10800")
  const { clock } = bank.cluster.node(3).process
  clock.skewMicros = 5 * 86_400e6
  expect(await bank.ask(3, "UPDATE ks.t SET v = 1 WHERE k = 0")).toBe("")
  clock.skewMicros = 0
  await bank.prepare("DELETE FROM ks.t WHERE k = 0")
  await bank.passDays(1)
  await bank.purge([1, 2])
  const restore = bank.drop(VERB.read, [3])
  await bank.prepare("UPDATE ks.t SET v = 2 WHERE k = 0")
  restore()
  expect(await bank.ask(3, PLAIN, CONSISTENCY.all)).toBe("2; 100")
})

test.each([
  ["read", "timed out waiting for locks or replicas, and changed nothing", "100; 100"],
  ["decide", "result is unknown", "99; 101"],
  ["rows", "The transaction is committed", "99; 101"],
] as const)("a timeout at the step %s reports what is known", async (step, error, balances) => {
  const bank = await Bank.start()
  const stalled = await bank.pause(1, transfer(1), step)
  await bank.cluster.sleep(5100)
  expect(await stalled.resume()).toContain(error)
  expect(await bank.ask(2, BALANCES)).toBe(balances)
})

test("a write at ALL is refused before it commits if a replica is down", async () => {
  const bank = await Bank.start()
  bank.cluster.kill(3)
  await bank.cluster.sleep(8000)
  expect(await bank.ask(1, transfer(1), CONSISTENCY.all)).toContain("Cannot achieve consistency level ALL")
  expect(await bank.ask(2, BALANCES)).toBe("100; 100")
})

test.each(["read", "decide", "rows"] as const)("a TRUNCATE at the step %s leaves no row behind", async (step) => {
  const bank = await Bank.start([TOTALS])
  const stalled = await bank.pause(1, transfer(1), step)
  await bank.prepare("TRUNCATE ks.t")
  // A transfer that reads after the TRUNCATE finds no accounts.
  expect(await stalled.resume()).toMatch(step === "read" ? /its row does not exist/ : /^$/)
  expect([await bank.ask(3, BALANCES), await bank.serial(TOTAL)]).toEqual(["", ""])
})

test.each(STEPS)("a DROP KEYSPACE at the step %s ends the transaction", async (step) => {
  const bank = await Bank.start([TOTALS])
  const stalled = await bank.pause(1, transfer(1), step)
  await bank.prepare("DROP KEYSPACE ks")
  await stalled.resume()
  await bank.cluster.sleep(10_000)
  expect(bank.cluster.node(1).parts.transactions.queue.size).toBe(0)
})

test("rivals on all coordinators commit, and their lanes are closed once they are idle", async () => {
  const bank = await Bank.start()
  const { cluster } = bank
  const responses = Array.from({ length: 30 }, (_, at) =>
    bank.send(1 + (at % 3), at % 2 === 0 ? transfer(2) : transfer(1, 1, 0)),
  )
  expect(new Set(await cluster.wait(Promise.all(responses)))).toEqual(new Set([""]))
  const quorums = new Quorums(cluster.node(1).parts.transactions.deps, "ks")
  const lanes = async () => (await cluster.wait(Array.fromAsync(scanState(quorums.table("$lanes"), 0, quorums)))).flat()
  // One on each node, and one more from loading the rows.
  expect(await lanes()).toHaveLength(4)
  await cluster.sleep(10_000)
  await bank.passDays(0.01)
  expect(await lanes()).toHaveLength(0)
  expect(await bank.ask(1, BALANCES)).toBe("85; 115")
})

test("a blocked transaction is listed and counted", async () => {
  const bank = await Bank.start()
  await bank.pause(1, transfer(1), "decide")
  const blocked = bank.send(3, transaction("UPDATE ks.t SET v = 5 WHERE k = 0;"))
  await bank.cluster.sleep(500)
  const listing =
    "SELECT table_name, partition_token, lock_mode, holder_coordinator, waiting FROM system_views.blocked_transactions"
  const token = await bank.ask(2, "SELECT token(k) FROM ks.t WHERE k = 0")
  const { listenAddress } = bank.cluster.state.nodes[0]!
  expect((await bank.ask(3, listing)).replaceAll("'", "")).toBe(`t ${token} write ${listenAddress} 1`)
  expect([await bank.cluster.wait(blocked), await bank.ask(3, listing)]).toEqual(["", ""])
  const counters = transactionFamilies(bank.cluster.node(3).parts.system).filter(({ type }) => type === "counter")
  expect(
    Object.fromEntries(counters.map(({ name, samples }) => [name, Array.from(samples, ({ value }) => value)])),
  ).toEqual({
    belvedere_transactions_total: [1, 0, 0, 0],
    belvedere_transaction_restarts_total: [1],
    belvedere_transaction_recoveries_total: [1],
  })
})

test("other schema changes keep a commit that is half applied", async () => {
  const bank = await Bank.start()
  await bank.pause(1, transfer(1), "rows")
  await bank.prepare(
    "CREATE TABLE ks.o (k int PRIMARY KEY, v int)",
    "CREATE MATERIALIZED VIEW ks.ov AS SELECT * FROM ks.o PRIMARY KEY (v, k)",
    "DROP MATERIALIZED VIEW ks.ov",
    "DROP TABLE ks.o",
  )
  expect(await bank.ask(2, BALANCES)).toBe("99; 101")
})

test("a transaction that was delayed does not renew a row that has expired meanwhile", async () => {
  const bank = await Bank.start()
  await bank.prepare("INSERT INTO ks.t (k, v) VALUES (9, 1) USING TTL 2")
  const renewal = await bank.pause(1, "UPDATE ks.t SET v = 2 WHERE k = 9 IF EXISTS", "announce")
  await bank.cluster.sleep(2500)
  expect(await bank.serial("SELECT v FROM ks.t WHERE k = 9")).toBe("")
  expect(await renewal.resume()).toBe("false")
})

test("a coordinator whose clock is a day behind commits nothing", async () => {
  const bank = await Bank.start()
  bank.cluster.node(3).process.clock.skewMicros = -86_400e6
  await bank.cluster.sleep(60_000)
  expect(await bank.ask(3, BALANCES)).toBe("100; 100")
  // The sweeps of the other nodes give its lane a current ballot.
  await bank.cluster.sleep(30_000)
  expect(await bank.ask(3, transfer(1))).toMatch(/changed nothing|unknown/)
  expect(await bank.ask(1, BALANCES)).toBe("100; 100")
})

test("a slow transaction is given more time after each abort", async () => {
  const bank = await Bank.start()
  const { coordinator } = bank.cluster.node(1).parts
  const update = coordinator.conditionalUpdate.bind(coordinator)
  coordinator.conditionalUpdate = (...args) => bank.cluster.simulation.clock.sleep(1500).then(() => update(...args))
  let response: string | null = null
  void bank.send(1, transfer(1)).then((text) => (response = text))
  while (response === null) await bank.ask(2, BALANCES)
  expect(response).toBe("")
})
