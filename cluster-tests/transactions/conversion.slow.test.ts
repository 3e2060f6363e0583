// The rules of ALTER TABLE ... WITH transactional_mode on an ordinary table.
import { expect, test, vi } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { Bank, transaction } from "./bank.ts"

const CREATE = "CREATE TABLE ks.o (k int, c int, v int, PRIMARY KEY (k, c))"
const ALTER = "ALTER TABLE ks.o WITH transactional_mode = 'full' AND comment = 'new'"

function insert(k: number, v = 1): string {
  return `INSERT INTO ks.o (k, c, v) VALUES (${k}, 1, ${v})`
}

function ahead({ cluster }: Bank, seconds: number): string {
  return `USING TIMESTAMP ${Math.floor(cluster.simulation.clock.nowMicros()) + seconds * 1e6}`
}

test("a refusal names its cause, and changes nothing", async () => {
  const bank = await Bank.start()
  const { cluster } = bank
  await bank.prepare(`${CREATE} WITH gc_grace_seconds = 60`)
  expect(await bank.ask(1, `${ALTER} AND gc_grace_seconds = 20000`)).toMatch("in an earlier statement")
  await bank.prepare("ALTER TABLE ks.o WITH gc_grace_seconds = 20000")
  const content = (): object => ({ ...cluster.table("ks", "o").descriptor, epoch: 0, truncationEpoch: 0 })
  const before = content()
  const deletions = ["", "AND c > 0"].map((rest) => `DELETE FROM ks.o ${ahead(bank, 3600)} WHERE k = 1 ${rest}`)
  for (const write of [`${insert(1)} ${ahead(bank, 3600)}`, ...deletions]) {
    await bank.prepare(write)
    expect(await bank.ask(1, ALTER)).toMatch("future timestamp")
    await cluster.wait(Promise.all(cluster.running.map(({ parts }) => parts.store.flush())))
    expect(await bank.ask(1, ALTER)).toMatch("future timestamp")
    await bank.prepare("TRUNCATE ks.o")
  }
  const { metadata } = cluster.node(1).parts
  const outdated = vi
    .spyOn(metadata, "outdatedMember")
    .mockImplementation((level) => (level < 10 ? null : metadata.current().nodes.get(3)!))
  expect(await bank.ask(1, ALTER)).toMatch("requires every node to be upgraded")
  outdated.mockRestore()

  const altering = bank.send(1, ALTER)
  await cluster.simulation.run(() => cluster.table("ks", "o").descriptor.fence?.isSealed === true)
  bank.drop(VERB.conversionStep, [3])
  expect(await bank.ask(2, insert(1))).toMatch("are paused")
  expect(await cluster.wait(altering)).toMatch("would pause for over 10 s")
  expect(await bank.ask(2, insert(1))).toBe("")
  cluster.kill(3)
  await cluster.simulation.run(() => !cluster.node(1).parts.heartbeats.isAlive(3))
  expect(await bank.ask(1, ALTER)).toMatch("10.0.0.3 is down")
  expect(content()).toEqual(before)
})

test("writes wait for two ALTERs at once, and follow earlier deletions and a pending replacement", async () => {
  const bank = await Bank.start()
  const { cluster } = bank
  const view = (sum: string): string => `sums REFRESH ON COMMIT AS SELECT c, sum(${sum}) AS total FROM ks.o GROUP BY c`
  await bank.prepare(CREATE, insert(1), insert(2), insert(3))
  await bank.createView(view("k"))
  await bank.prepare(
    `DELETE FROM ks.o ${ahead(bank, 9)} WHERE k = 1`,
    `DELETE FROM ks.o ${ahead(bank, 9)} WHERE k = 2 AND c > 0`,
    `CREATE OR REPLACE MATERIALIZED VIEW ks.${view("v")}`,
  )
  const requests = [bank.send(1, ALTER), bank.send(2, ALTER)]
  await cluster.simulation.run(() => cluster.table("ks", "o").descriptor.fence?.isSealed === true)
  requests.push(bank.send(3, insert(1, 10)), bank.send(1, `${insert(2, 100)} IF NOT EXISTS`))
  expect(await cluster.wait(Promise.all(requests))).toEqual(["", "", "", "true"])
  expect(await bank.ask(3, transaction("SELECT v FROM ks.o WHERE k IN (1, 2, 3);"))).toBe("10; 100; 1")
  await bank.prepare("WAIT FOR VIEW ks.sums")
  expect(await bank.serial("SELECT total FROM ks.sums WHERE c = 1")).toBe("111")
})
