// Tests the index builder alone. If a finished build cannot be recorded in the metadata log, only that step is retried.
// If the build itself fails, it is repeated.
import { expect, test } from "vitest"
import { wholeTable } from "../../simulation/cluster/cluster.ts"
import { DEFAULT_TABLE_OPTIONS } from "../../data/schema/table-options.ts"
import type { SchemaDescriptor, TableDescriptor } from "../../data/schema/schema.ts"
import { encodeClustering } from "../../data/rows/row-format.ts"
import { DEFAULT_SIZES } from "../../data/support/internal-sizes.ts"
import { MutationWriter } from "../../data/rows/mutation.ts"
import { StoreRig } from "../../storage/testing-store.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { Change, ClusterMetadata, Snapshot } from "../cluster/cluster-metadata.ts"
import { applyChange, emptyState } from "../cluster/snapshot.ts"
import { buildSnapshot } from "../cluster/state-snapshot.ts"
import { IndexBuilder } from "./index-builder.ts"

const INT = { kind: "native", name: "int" } as const
const TABLE: TableDescriptor = {
  id: 1000,
  uuid: "5a1c395e-b41f-11e5-9f22-ba0be0483c18",
  keyspace: "ks",
  name: "t",
  nextColumnId: 2,
  droppedColumns: [],
  view: null,
  epoch: 0,
  truncationEpoch: 0,
  options: DEFAULT_TABLE_OPTIONS,
  columns: [
    { id: 0, name: "k", type: INT, kind: "partition_key", position: 0, reversed: false, hidden: null },
    { id: 1, name: "v", type: INT, kind: "regular", position: -1, reversed: false, hidden: null },
  ],
  indexes: [{ id: 1001, name: "i", kind: "COMPOSITES", column: 1, part: "simple", options: {} }],
}
const SCHEMA: SchemaDescriptor = {
  nextTableId: 1002,
  keyspaces: [
    {
      name: "ks",
      durableWrites: true,
      types: [],
      tables: [TABLE],
      replication: { class: "org.apache.cassandra.locator.SimpleStrategy", replication_factor: "1" },
    },
  ],
}

interface Parts {
  readonly metadata: ClusterMetadata
  readonly rig: StoreRig
  readonly proposed: Change[]
  walks(): number
  /** Returns the rows of the index's table. */
  entries(): Buffer[]
}

/**
 * Creates fake metadata that rejects the first `refusals` changes, and a one-row store whose first `failures` scans
 * fail.
 */
async function parts(refusals: number, failures: number): Promise<Parts> {
  const state = applyChange(emptyState("test"), { kind: "schema", expected: 0, schema: SCHEMA })
  const snapshot: Snapshot = buildSnapshot(state, [], null)
  const proposed: Change[] = []
  let walks = 0
  const metadata: Partial<ClusterMetadata> = {
    current: () => snapshot,
    subscribe: () => () => undefined,
    propose: (change) => {
      proposed.push(change)
      return proposed.length <= refusals ? Promise.reject(new Error("nobody orders the log")) : Promise.resolve(9)
    },
  }
  const table = snapshot.schema.tableById(TABLE.id)!
  const index = table.indexes[0]!.table
  // The row is written before the store knows the index.
  const rig = await new StoreRig([{ ...table, indexes: [] }, index]).open()
  const { store } = rig
  const [key, writer] = [Buffer.from([0, 0, 0, 7]), new MutationWriter()]
  const cell = {
    column: 1,
    path: null,
    kind: 0,
    timestampHigh: 0,
    timestampLow: 5,
    ttlSeconds: 0,
    expiresAt: 0,
  } as const
  const row = { isStatic: false, clustering: encodeClustering([]), marker: null, deletion: null, complexDeletions: [] }
  writer.begin(key, 0, key.length)
  writer.beginUpdate(TABLE.id)
  writer.row({ ...row, cells: [{ ...cell, value: key }] })
  writer.endUpdate()
  await rig.settle(Promise.resolve(store.apply(writer.end(), "client", null)))
  const scan = store.scan.bind(store)
  store.scan = (step, into) => {
    if (++walks <= failures) throw new Error("the disk is slow today")
    return scan(step, into)
  }
  const entries = (): Buffer[] => {
    const rows: Buffer[] = []
    void store.read(wholeTable(index), {
      partition: () => undefined,
      rangeTombstone: () => undefined,
      row: (bytes, from, to) => rows.push(Buffer.from(bytes.subarray(from, to))) > 0,
      partitionEnd: () => undefined,
    })
    return rows
  }
  return { metadata: metadata as ClusterMetadata, rig, proposed, walks: () => walks, entries }
}

async function build(refusals: number, failures: number): Promise<Parts & { bugs: string[] }> {
  const bugs: string[] = []
  const made = await parts(refusals, failures)
  const { clock } = made.rig.process
  const builder = new IndexBuilder({
    self: 1,
    incarnation: 1,
    indexFile: { read: () => null, write: () => Promise.resolve() },
    store: () => made.rig.store,
    metadata: made.metadata,
    clock,
    sizes: DEFAULT_SIZES,
    log: () => undefined,
    reportBug: (error) => void bugs.push(String(error)),
  })
  builder.start()
  await made.rig.pass(10)
  builder.stop()
  return { ...made, bugs }
}

test("a build writes the entries of every row and is recorded in the metadata", async () => {
  const { proposed, walks, entries } = await build(0, 0)
  expect(walks()).toBe(1)
  expect(entries().map((row) => row.includes(Buffer.from([0, 0, 0, 4, 0, 0, 0, 7])))).toEqual([true])
  expect(proposed).toEqual([{ kind: "viewBuild", view: 1001, node: 1, status: "SUCCESS" }])
})

test("a build that cannot be recorded is recorded later, without another scan", async () => {
  const { proposed, walks } = await build(3, 0)
  expect([walks(), proposed.length]).toEqual([1, 4])
})

test("a failed build is repeated", async () => {
  const { proposed, walks } = await build(0, 2)
  expect([walks(), proposed.length]).toEqual([3, 1])
})

test("a bug in a build is reported", async () => {
  expect((await build(0, 1)).bugs).toEqual(["Error: the disk is slow today"])
})
