// Moves all tables to a new cluster through their snapshots, as docs/operations/maintenance.md says.
import { responseText } from "../../../simulation/client/response-text.ts"
import { CONSISTENCY } from "../../../cql/errors.ts"
import { connect } from "../../simulated/members.ts"
import { write } from "./clients.ts"
import { writeFiles } from "./file-faults.ts"
import { replaceCluster } from "./processes.ts"
import { ROW_COUNT, TABLES, type Table } from "./rows.ts"
import type { Site } from "./site.ts"
import { importEverywhere, takeSnapshot } from "./snapshots.ts"
import { SCHEMA, STATEMENTS } from "./statements.ts"
import { shuffled } from "../../../simulation/operator/draws.ts"

/** REQUIRES: all faults are healed. */
export async function importIntoNewCluster(site: Site): Promise<void> {
  const { fleet } = site
  for (const text of [...STATEMENTS["alterTable"]!, ...STATEMENTS["alterType"]!].filter(() => site.oneIn(2))) {
    site.note(text)
    await site.refusal(site.cql(text))
  }
  await write(site)
  const before = await Promise.all(TABLES.map((table) => contents(site, table)))
  const { tag, rows, files } = await takeSnapshot(site)
  const parts = [...files.values()].map((part) => part!)
  const scripts = TABLES.map((table) => parts[0]!.get(`${fleet.snapshot.schema.table("ks", table)!.id}/schema.cql`))
  site.note(`import ${tag} into a new cluster`)
  await replaceCluster(site, parts.length)
  for (const text of [SCHEMA[0]!, ...scripts.join("").split(";\n").slice(0, -1)])
    await site.persist(text, () => site.cql(text))
  const copies = new Map(fleet.machines.map((machine, at) => [machine, parts[at]!]))
  for (const [machine, part] of copies) writeFiles(fleet.diskOf(machine), `${machine.name}/data/snapshots/${tag}`, part)
  for (const [at, table] of shuffled(site.random, [...TABLES.entries()])) {
    await importEverywhere(site, { tag, rows, files: copies }, table, fleet.machines)
    const after = await contents(site, table)
    if (after !== before[at]) site.fail(`an import into a new cluster turns\n${before[at]}\ninto\n${after}`)
  }
}

/** The table's indexes, and all columns of its rows. */
function contents(site: Site, table: Table): Promise<string> {
  const { cluster, snapshot } = site.fleet
  const keys = table === "accounts" ? ` WHERE id IN (${[...Array(ROW_COUNT).keys()].join(", ")})` : ""
  return site.persist(`a read of ${table}`, async () => {
    const client = await connect(cluster, site.anyNode().id)
    const query = `SELECT JSON * FROM ks.${table}${keys}`
    const { kind, lines } = responseText(await client.query(query, { consistency: CONSISTENCY.all }))
    if (kind === "error") throw new Error(lines.at(-1))
    return [...snapshot.schema.table("ks", table)!.indexes.map(({ name }) => name), ...lines].join("\n")
  })
}
