// Compares `nodesLacking` with what the fake view replicas have acknowledged.
import { expect, test } from "vitest"
import { type OutboxFixture, type Sent, start } from "./testing-outbox.ts"
import { nodesLacking } from "./undelivered.ts"

function lacking({ outbox, metadata }: OutboxFixture, version: number): number[] {
  return nodesLacking(outbox, metadata.snapshot, metadata.view, version).sort()
}

async function send(setting: OutboxFixture): Promise<Sent[]> {
  setting.store.sync()
  await setting.pass(300)
  return setting.sent.splice(0)
}

test("a replica lacks nothing once it has the version, although the row has changed again", async () => {
  const setting = start()
  setting.add("x")
  const version = setting.outbox.lastVersion
  const sent = await send(setting)
  setting.add("x")
  setting.add("y")
  await send(setting)
  expect(lacking(setting, version)).toEqual([2, 3])
  setting.acknowledge(sent.filter(({ target }) => target === 2))
  expect(lacking(setting, version)).toEqual([3])
  expect(lacking(setting, setting.outbox.lastVersion)).toEqual([2, 3])
})

test("obligations count while they are in the commit log, and after they are read back", async () => {
  const setting = start("1", 8)
  setting.alive.delete(3)
  for (let count = 0; count < 20; count++)
    setting.add(`x${count}`, { position: setting.store.append(1 + (count >> 2)) })
  const version = setting.outbox.lastVersion
  const received = new Set<string>()
  for (let round = 0; round < 40; round++) {
    if (round === 20) {
      expect(lacking(setting, version)).toEqual([3])
      setting.alive.add(3)
    }
    const sent = await send(setting)
    for (const node of [2, 3]) {
      const count = [...received].filter((each) => each.startsWith(`${node} `)).length
      if (count < 20) expect(lacking(setting, version), `round ${round}`).toContain(node)
    }
    setting.acknowledge(sent)
    for (const { target, key } of sent) received.add(`${target} ${key}`)
  }
  expect([received.size, lacking(setting, version)]).toEqual([40, []])
})

test("every replica may lack the obligations of a segment that has not been read", () => {
  const setting = start()
  setting.outbox.addSegment(setting.store.append(1).segment)
  expect(lacking(setting, 0)).toEqual([1, 2, 3])
})

test("neither later obligations nor another view's count, in the commit log or read back from it", async () => {
  const setting = start("1", 8)
  setting.add("x")
  const version = setting.outbox.lastVersion
  setting.acknowledge(await send(setting))
  for (let count = 0; count < 20; count++) setting.add(`x${count}`)
  const { outbox, metadata } = setting
  expect([outbox.overflow.size, lacking(setting, version)]).toEqual([12, []])
  expect(nodesLacking(outbox, metadata.snapshot, { ...metadata.view, id: 7 }, outbox.lastVersion)).toEqual([])
  for (let round = 0; round < 10; round++) {
    const sent = await send(setting)
    expect(lacking(setting, version)).toEqual([])
    setting.acknowledge(sent)
  }
  expect(outbox.size).toBe(0)
})
