// Tests that the rare outcomes that a coordinator may count as an acknowledgement also wait for the sync.
import { expect, test } from "vitest"
import { CONSISTENCY } from "../../cql/errors.ts"
import { WHOLE_RING } from "../../data/ring/range-set.ts"
import { MutationWriter } from "../../data/rows/mutation.ts"
import { TableTruncatedError } from "../../storage/directory/errors.ts"
import type { CoordinatorDeps } from "../requests/coordinator-deps.ts"
import { LocalWrites } from "./local-writes.ts"

const [KEPT, TRUNCATED] = [1001, 1002]
const POSITION = { segment: 1, offset: 1 }

function mutationOf(...tables: number[]): Buffer {
  const writer = new MutationWriter(64)
  writer.begin(Buffer.from("k"), 0, 1)
  for (const table of tables) {
    writer.beginUpdate(table)
    writer.partitionDeletion({ timestampHigh: 0, timestampLow: 1, localDeletionTime: 1 })
    writer.endUpdate()
  }
  return Buffer.from(writer.end())
}

/** Returns the states of the write before and after the store's sync. */
async function aroundSync(overrides: object, write: (local: LocalWrites) => unknown): Promise<string[]> {
  const waiters: ((failure: null) => void)[] = []
  const store = {
    damage: { tables: new Set() },
    apply: () => POSITION,
    lastPosition: () => POSITION,
    onSynced: (_: unknown, done: (failure: null) => void) => waiters.push(done),
    writeOut: () => undefined,
    ...overrides,
  }
  const snapshot = {
    epoch: 5,
    schema: { tableById: () => ({ views: [], descriptor: {} }) },
    truncationEpoch: (table: number) => (table === TRUNCATED ? 5 : 0),
  }
  const deps = {
    store,
    metadata: { current: () => snapshot },
    truncationBarrier: { epoch: 0 },
    timeouts: { writeMs: 2000 },
    syncsBeforeAck: () => true,
    servesIncomplete: true,
  }
  let state = "waiting"
  void (async () => write(new LocalWrites(deps as unknown as CoordinatorDeps)))().then(
    (result) => (state = String(result)),
    (error: Error) => (state = error.name),
  )
  await new Promise(setImmediate)
  const before = state
  for (const done of waiters) done(null)
  await new Promise(setImmediate)
  return [before, state]
}

const hold = (mutation: Buffer, epoch: number) => (local: LocalWrites) =>
  local.applyAndHold(CONSISTENCY.any, mutation, epoch, "client", 0)

test("an imported row of a local table waits for its sync", async () => {
  const write = (local: LocalWrites) => local.applyAt(CONSISTENCY.any, mutationOf(KEPT), 5, "import")
  expect(await aroundSync({}, write)).toEqual(["waiting", "true"])
})

test("a write to an incomplete range is refused only after its sync, because a last resort counts", async () => {
  const damage = { tables: new Set([KEPT]), rangesOf: () => WHOLE_RING }
  expect(await aroundSync({ damage }, hold(mutationOf(KEPT), 5))).toEqual(["waiting", "Refusal"])
})

test("what a TRUNCATE leaves of a write waits for its sync", async () => {
  expect(await aroundSync({}, hold(mutationOf(KEPT, TRUNCATED), 4))).toEqual(["waiting", "false"])
  const apply = () => Promise.reject(new TableTruncatedError())
  expect(await aroundSync({ apply }, hold(mutationOf(KEPT, TRUNCATED), 5))).toEqual(["waiting", "false"])
})
