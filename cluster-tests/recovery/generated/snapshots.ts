// Takes a snapshot on every node, and imports it as docs/operations/maintenance.md says.
import { isDeepStrictEqual } from "node:util"
import { shuffled } from "../../../simulation/operator/draws.ts"
import type { Machine } from "../../../simulation/operator/fleet.ts"
import { type Files, filesIn } from "./file-faults.ts"
import { interrupted } from "./processes.ts"
import { type Rows, type Table, noteLoss, noteMerge } from "./rows.ts"
import type { Site } from "./site.ts"

export interface Snapshot {
  readonly tag: string
  readonly rows: Rows
  /** The files of each member as they were taken, or null if the member had a fault. */
  readonly files: ReadonlyMap<Machine, Files | null>
}

export async function takeSnapshot(site: Site): Promise<Snapshot> {
  const tag = `${site.pick(["daily", "weekly"])}-${site.history.length}`
  site.note(`snapshot ${tag}`)
  const files = new Map<Machine, Files | null>()
  for (const machine of site.fleet.machines) {
    const refusal = await site.refusal(site.nodetool(machine, "snapshot", { keyspace: "ks", tag }))
    if (refusal !== null && !site.harmed.has(machine)) site.fail(`a snapshot fails: ${refusal}`)
    files.set(machine, site.harmed.has(machine) ? null : filesOf(site, machine, tag))
  }
  return { tag, rows: structuredClone(site.rows), files }
}

/** Imports one table, after a TRUNCATE or into its rows. The operator may begin with the wrong snapshot. */
export async function importTable(site: Site, table: Table, snapshot: Snapshot, wrong: Snapshot): Promise<void> {
  const isMerge = table !== "accounts" && site.oneIn(2)
  const intact = intactOn(site, snapshot)
  if (snapshot.files.size - intact.length > 2) return
  site.note(`import ${table} from ${snapshot.tag}${isMerge ? " into its rows" : ""}`)
  const truncate = () => site.persist("TRUNCATE", () => site.cql(`TRUNCATE ks.${table}`))
  if (!isMerge) await truncate()
  if (table === "accounts" && wrong !== snapshot) {
    site.note(`  begin with ${wrong.tag} by mistake`)
    const send = ({ tag }: Snapshot) =>
      site.refusal(site.nodetool(intact[0]!, "import", { keyspace: "ks", table, snapshot: tag }))
    if ((await send(wrong)) === null && (await send(snapshot)) === null) site.fail("an import mixes two snapshots")
    await site.refusal(site.nodetool(intact[0]!, "endload", { keyspace: "ks", table }))
    await truncate()
  }
  const rows = structuredClone(snapshot.rows[table])
  if (await interrupted(site, () => importEverywhere(site, snapshot, table, intact))) {
    noteLoss(rows)
    site.hasAcceptedLoss = true
  }
  if (isMerge) noteMerge(site.rows[table], rows)
  else site.rows[table] = rows
}

/** Resolves with whether the operator has accepted a loss, which it does only after two faults, and when asked to. */
export async function importEverywhere(
  site: Site,
  { tag, files }: Snapshot,
  table: Table,
  intact: readonly Machine[],
): Promise<boolean> {
  const parameters: Record<string, string> = { keyspace: "ks", table, snapshot: tag }
  const order = shuffled(
    site.random,
    site.fleet.machines.filter((each) => files.has(each)),
  )
  for (const machine of order) {
    let isAnswerLost = false
    const attempt = () =>
      site.nodetool(machine, "import", parameters).catch((error: unknown) => {
        // The last part ends the load, which opens a transactional table. The caller then checks that it has every row.
        if (isAnswerLost && machine === order.at(-1) && String(error).includes("must be empty")) return
        isAnswerLost ||= String(error).includes("does not respond")
        if (files.size - intact.length > 1 && String(error).includes("--accept-loss")) parameters["accept-loss"] = ""
        if (intact.includes(machine) || !String(error).includes("does not exist")) throw error
      })
    await site.persist("an import", attempt, 6)
  }
  return "accept-loss" in parameters
}

/** A later fault can reach a snapshot too, because it shares its files with the table. */
function intactOn(site: Site, { tag, files }: Snapshot): Machine[] {
  return site.fleet.machines.filter((machine) => isDeepStrictEqual(files.get(machine), filesOf(site, machine, tag)))
}

function filesOf(site: Site, machine: Machine, tag: string): Files {
  return filesIn(site.fleet.diskOf(machine), `${machine.name}/data/snapshots/${tag}`)
}
