// The writes of the generated recovery workload (run.ts), and the reads that compare the cluster with its model.
import type { Machine } from "../../../simulation/operator/fleet.ts"
import { ROW_COUNT, TABLES, type Table, type Value, noteWrite } from "./rows.ts"
import type { Level, Site } from "./site.ts"
import { VIEWS } from "./statements.ts"

const PAIRS = ROW_COUNT / 2

/** Writes or deletes some rows of each table. Unless `mayFail`, that must succeed in a cluster that is available. */
export async function write(site: Site, mayFail = false): Promise<void> {
  if (site.fleet.serving.length === 0) return
  const level =
    site.fleet.serving.length === site.fleet.machines.length || mayFail
      ? site.pick(["quorum", "all"] as const)
      : "quorum"
  const deletedOfFour = site.lastValue === 0 ? 0 : site.pick([0, 1, 3])
  site.note(`write values from ${site.lastValue + 1} at ${level}`)
  const writes = TABLES.flatMap((table) => {
    const isSerial = table === "locks" || table === "accounts"
    const ids = [...Array(table === "accounts" ? PAIRS : ROW_COUNT).keys()].filter(() => site.oneIn(isSerial ? 5 : 2))
    return ids.map(async (id) => {
      const value = site.random.below(4) < deletedOfFour ? null : ++site.lastValue
      const rows = (table === "accounts" ? [id, id + PAIRS] : [id]).map((each) => site.rows[table][each]!)
      const attempt = async (): Promise<void> => {
        for (const row of rows) noteWrite(row, value, "unknown")
        await site.cql(writeText(site, table, id, value), isSerial ? "quorum" : level)
        for (const row of rows) noteWrite(row, value, isSerial ? "quorum" : level)
      }
      if (mayFail || !site.isAvailable) await attempt().catch(() => undefined)
      else await site.persist(`a write to ${table} at ${level}`, attempt)
    })
  })
  await Promise.all(writes)
  await site.clock.sleep(20)
}

function writeText(site: Site, table: Table, id: number, value: Value): string {
  const change = (where: string, more = ""): string =>
    value === null
      ? `DELETE FROM ks.${table} WHERE ${where}`
      : `UPDATE ks.${table} SET v = ${value}${more} WHERE ${where}`
  if (table === "wide")
    return change(`k = ${id % 5} AND id = ${id}`, `, g = ${Number(value) % 3}, home = {zip: ${value}}`)
  const names = site.fleet.snapshot.schema.table("ks", table)!.descriptor.columns.map(({ name }) => name)
  const optional = ["extra", "w", "x"].map((name, at) => (names.includes(name) ? `, ${name} = ${at + 1}` : "")).join("")
  if (table === "locks") return `${change(`id = ${id}`, optional)} IF v != -1`
  if (table === "accounts")
    return `BEGIN TRANSACTION ${change(`id = ${id}`)}; ${change(`id = ${id + PAIRS}`)}; COMMIT TRANSACTION`
  const clustering = value === null ? "" : ` AND ${names.includes("c") ? "c" : "d"} = 0`
  return change(`id = ${id}${clustering}`, `, home.zip = ${value}${optional}`)
}

/** Reads at ONE come first, because they repair nothing. A read may fail while there are faults, but never be wrong. */
export async function checkTables(site: Site): Promise<void> {
  const check = async (table: Table, level: Level, machine: Machine): Promise<void> => {
    const read = () => readTable(site, table, level, machine)
    await (site.isAvailable ? site.persist(`a read of ${table} at ${level}`, read) : read().catch(() => undefined))
  }
  await Promise.all(
    TABLES.map(async (table) => {
      if (table !== "accounts") for (const machine of site.fleet.serving) await check(table, "one", machine)
      await check(table, "quorum", site.anyNode())
    }),
  )
}

async function readTable(site: Site, table: Table, level: Level, machine: Machine): Promise<[number, number][]> {
  const keys = table === "accounts" ? ` WHERE id IN (${[...Array(ROW_COUNT).keys()].join(", ")})` : ""
  const rows = (await site.cql(`SELECT id, v FROM ks.${table}${keys}`, level, machine)) as [number, number][]
  const found = new Map(rows)
  site.rows[table].forEach((row, id) => {
    const [value, allowed] = [found.get(id) ?? null, level === "one" ? row.proven : row.acknowledged]
    const detail = `${table} ${id} is ${value} at ${level} on ${machine.name}`
    if (!allowed.has(value))
      site.fail(
        `${allowed.has(null) ? "a deleted row is back" : "a write is lost"}: ${detail}, not ${[...allowed].map(String).join(" or ")}`,
      )
    if (table === "accounts" && !site.hasAcceptedLoss && value !== (found.get(id % PAIRS) ?? null))
      site.fail(`a transaction is partly applied: ${detail}`)
  })
  return rows
}

/** Compares the index and the views with their tables. REQUIRES: all faults are healed. */
export async function checkDerived(site: Site): Promise<void> {
  const expectRows = async (text: string, expected: readonly Value[][], level: Level): Promise<void> => {
    const [found, wanted] = [await site.cql(text, level), expected].map((rows) => rows.map(String).sort().join(" "))
    if (found !== wanted) throw new Error(`${text} returns ${found} instead of ${wanted}`)
  }
  const compare = async (): Promise<void> => {
    const { schema } = site.fleet.snapshot
    const wide = await readTable(site, "wide", "all", site.anyNode())
    const locks = await readTable(site, "locks", "all", site.anyNode())
    if (schema.table("ks", "wide")!.indexes.length > 0)
      for (const g of [0, 1, 2])
        await expectRows(
          `SELECT id, v FROM ks.wide WHERE g = ${g}`,
          wide.filter(([, v]) => v % 3 === g),
          "one",
        )
    for (const [name, { columns, expected }] of Object.entries(VIEWS)) {
      if (schema.table("ks", name) === null) continue
      await site.cql(`WAIT FOR VIEW ks.${name}`)
      await expectRows(
        `SELECT ${columns} FROM ks.${name}`,
        expected((table) => ({ wide, locks })[table]),
        "quorum",
      )
    }
  }
  // A hint for a write of unknown outcome can arrive between the reads, and an index may still be building.
  await site.persist("comparing derived data", compare, 7)
}
