// The rules of ALTER TABLE ... WITH transactional_mode on an ordinary table.
import { expect, test, vi } from "vitest"
import { VERB } from "../../coordinator/requests/messages.ts"
import { Bank, transaction } from "./bank.ts"
import { closeBinary, openBinary } from "../../node/wiring/start-node.ts"
import { drainNode, stopNode } from "../../node/wiring/stop-node.ts"
import { DeferredMessages } from "./deferred-messages.ts"
import { CONSISTENCY } from "../../cql/errors.ts"
import { TestConnection, queryFrame, startupFrame } from "../../cql/protocol/client-side.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"

const CREATE = "CREATE TABLE ks.o (k int, c int, v int, PRIMARY KEY (k, c))"
const ALTER = "ALTER TABLE ks.o WITH transactional_mode = 'full' AND comment = 'new'"

function insert(k: number, v = 1): string {
  return `INSERT INTO ks.o (k, c, v) VALUES (${k}, 1, ${v})`
}

function connectAndSend({ cluster }: Bank, node: number, text: string): TestConnection {
  const connection = new TestConnection(cluster.node(node).parts.protocol.accept)
  connection.send(startupFrame(), queryFrame(text))
  return connection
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

  const altering = Promise.all([1, 1, 2].map((node) => bank.send(node, ALTER)))
  await cluster.simulation.run(() => cluster.table("ks", "o").descriptor.fence?.isSealed === true)
  bank.drop(VERB.conversionStep, [3])
  expect(await bank.ask(2, insert(1))).toMatch("are paused")
  const causes = (await cluster.wait(altering)).map((text) => /pause for over 10 s|another attempt/.exec(text)?.[0])
  expect(new Set(causes)).toEqual(new Set(["pause for over 10 s", "another attempt"]))
  expect(causes[1]).toBe(causes[0])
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

test.each(["nothing", "backup", "stop"])("the client disconnects, and then: %s", async (event) => {
  const bank = await Bank.start()
  const { cluster } = bank
  const { parts } = cluster.node(1)
  const table = () => cluster.node(2).parts.metadata.current().schema.table("ks", "o")!.descriptor
  await bank.prepare(CREATE)
  const client = connectAndSend(bank, 1, ALTER)
  await cluster.simulation.run(() => table().fence !== undefined)
  const restore = bank.drop(VERB.conversionStep, [3])
  client.disconnect()
  await cluster.sleep(100)
  restore()
  parts.protocol.hold(event === "backup")
  if (event === "stop") await cluster.wait(stopNode(parts))
  else await cluster.simulation.run(() => !parts.protocol.hasRequests)
  const { fence, transactionalMode } = parts.metadata.current().schema.table("ks", "o")!.descriptor
  expect([fence, transactionalMode]).toEqual([undefined, event === "nothing" ? "full" : undefined])
})

test("a replica that missed a write of two tables gets the other table's part", async () => {
  const bank = await Bank.start()
  const { cluster } = bank
  await bank.prepare(CREATE, CREATE.replace("ks.o", "ks.p"))
  cluster.node(1).parts.hints.isEnabled = true
  new DeferredMessages(cluster).defer(1, [VERB.write], 50)
  const batch = `BEGIN UNLOGGED BATCH ${insert(1)}; ${insert(1).replace("ks.o", "ks.p")}; APPLY BATCH`
  expect([await bank.ask(1, batch, CONSISTENCY.one), await bank.ask(1, ALTER)]).toEqual(["", ""])
  await cluster.sleep(15_000)
  expect(await bank.ask(3, "SELECT v FROM ks.p WHERE k = 1", CONSISTENCY.one)).toBe("1")
})

test("the statement warns if local consistency levels stop working", async () => {
  const bank = await Bank.start([], { configure: () => ({ dialect: "cassandra-6", tokensPerNode: 2 }) })
  await bank.prepare(CREATE)
  const { warnings } = await bank.cluster.wait(bank.cluster.client(1).query(ALTER))
  expect(warnings.join()).toMatch("LOCAL_QUORUM")
})

test("closing the client port ends the waits for views, and can be undone at once", async () => {
  const bank = await Bank.start(["by_a AS SELECT * FROM ks.t PRIMARY KEY (a, k)"])
  const { cluster } = bank
  for (const [index, close] of [closeBinary, drainNode, stopNode].entries()) {
    const { parts } = cluster.node(index + 1)
    for (const name of ["waitFor", "begin"] as const)
      vi.spyOn(parts.viewJobs, name).mockReturnValue(new Promise<never>(() => undefined))
    const waits = ["WAIT FOR", "REPAIR MATERIALIZED"].map((verb) =>
      connectAndSend(bank, index + 1, `${verb} VIEW ks.by_a`),
    )
    await cluster.sleep(500)
    const closing = close(parts)
    expect(parts.isBinaryOpen).toBe(false)
    await cluster.wait(Promise.all([closing, close === closeBinary && openBinary(parts)]))
    for (const wait of waits) expect(wait.takeBytes().toString()).toMatch("is closing the connection")
    expect(parts.isBinaryOpen).toBe(close === closeBinary)
  }
})

test("a read whose repair arrives after the seal starts again", async () => {
  const bank = await Bank.start()
  const { cluster } = bank
  await bank.prepare(CREATE)
  const restore = bank.drop(VERB.write, [3])
  await bank.prepare(insert(1))
  await cluster.sleep(3000)
  restore()
  const deferred = new DeferredMessages(cluster)
  deferred.defer(1, [VERB.readRepair], 50)
  const read = bank.send(1, "SELECT v FROM ks.o WHERE k = 1", CONSISTENCY.all)
  await cluster.sleep(50)
  await bank.prepare(ALTER)
  deferred.deliver()
  expect(await cluster.wait(read)).toBe("1")
})

test("the check of a converted table's views compares only recent rows", async () => {
  const bank = await Bank.start([], {
    configure: () => ({
      hasViewExtensions: true,
      tokensPerNode: 2,
      sizes: { ...DEFAULT_SIZES, repairBaselineFromBytes: 1 },
    }),
  })
  const { repairs } = bank.cluster.node(1).parts
  await bank.prepare(CREATE, insert(1), insert(2))
  await bank.createView("sums REFRESH ON COMMIT AS SELECT c, sum(v) AS total FROM ks.o GROUP BY c")
  const run = vi.spyOn(repairs, "run")
  await bank.prepare(ALTER, "WAIT FOR VIEW ks.sums")
  const later = run.mock.calls.filter(([{ table }]) => table.descriptor.transactionalMode !== undefined)
  expect(new Set(later.map(([, , , writtenFrom]) => typeof writtenFrom))).toEqual(new Set(["bigint"]))
})
