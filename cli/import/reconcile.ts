// The last two steps of a migration with dual writes: listing the partitions that differ, and correcting them.
//
// They are separate because a wrong cell looks like a write that has reached only one cluster so far. The long step, a
// scan of everything, therefore changes nothing, and the writers pause only for the partitions that it found.
import { contentDifference } from "./compare-rows.ts"
import type { Transfer } from "./copy-table.ts"
import { correctTable } from "./correct-table.ts"
import {
  type DifferingPartition,
  MAX_LISTED_PARTITIONS,
  checkListPath,
  readDifferences,
  writeDifferences,
} from "./difference-list.ts"
import { keyText } from "./layout.ts"
import type { Table } from "./read-schema.ts"
import { partitionsText, rowsText } from "./report.ts"
import { type TargetNodes, snapshotTarget } from "./snapshot-target.ts"
import type { TablePair } from "./table-pair.ts"
import { MAX_EXAMPLES, compareTable } from "./verify-table.ts"

/** Pairs of tables, each with the target's definition. */
export type Pairs = ReadonlyMap<TablePair, Table>

/** Resolves with true if no partition differs. */
export async function listDifferences(transfer: Transfer, pairs: Pairs, path: string): Promise<boolean> {
  const { report } = transfer
  await checkListPath(path)
  const listed: DifferingPartition[] = []
  for (const pair of pairs.keys()) {
    const { source: layout, identity } = pair
    const seen = new Set<string>()
    const count = await compareTable(transfer, pair, contentDifference, (_side, row, text) => {
      const values = row.key.slice(0, layout.partitionKeyLength)
      const key = values.map((value) => value.toString("base64"))
      if (seen.has(key.join(" "))) return
      if (listed.length === MAX_LISTED_PARTITIONS)
        throw new Error(`More than ${partitionsText(listed.length)} differ. Copy the rows with --restart --merge first`)
      seen.add(key.join(" "))
      const difference = `${keyText(layout, row.key)}: ${text}`
      listed.push({ table: layout.name, partition: keyText(layout, values), difference, key, identity })
      if (seen.size <= MAX_EXAMPLES) report.result(`${layout.name} ${difference}`)
    })
    const outcome = seen.size === 0 ? "all equal" : `differences in ${partitionsText(seen.size)}`
    report.result(`${layout.name}: compared ${rowsText(count)}, ${outcome}`)
  }
  await writeDifferences(path, listed)
  if (listed.length > 0)
    report.note(
      `listed ${partitionsText(listed.length)}. To correct the target, pause the writers and use --correct ${path}`,
    )
  return listed.length === 0
}

/** Resolves with true if every listed partition is equal afterwards. */
export async function correctDifferences(
  transfer: Transfer,
  pairs: Pairs,
  path: string,
  nodes: TargetNodes,
): Promise<boolean> {
  const byName = new Map([...pairs.keys()].map((pair) => [pair.source.name, pair]))
  const work = Map.groupBy(await readDifferences(path), ({ table, identity, key }) => {
    const pair = byName.get(table)
    if (pair === undefined)
      throw new Error(`${path} lists ${table}, which is not in the chosen keyspaces of the source`)
    if (pair.identity !== identity || key.length !== pair.source.partitionKeyLength)
      throw new Error(`${path} was written for other clusters, or before ${table} was altered. Run --diff again`)
    return pair
  })
  if (work.size === 0) {
    transfer.report.result(`${path} lists no partitions`)
    return true
  }
  const tag = await snapshotTarget(
    nodes,
    [...work.keys()].map((pair) => pairs.get(pair) as Table),
  )
  transfer.report.result(`took the snapshot ${tag} on every node of the target`)
  let isEqual = true
  for (const [pair, entries] of work) {
    const partitions = entries.map(({ key }) => key.map((value) => Buffer.from(value, "base64")))
    if (!(await correctTable(transfer, pair, partitions))) isEqual = false
  }
  return isEqual
}
