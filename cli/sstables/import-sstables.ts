// The steps of an import from Cassandra's files: plan, create the tables, load the rows, and build indexes and views.
import { hash } from "node:crypto"
import type { Target } from "../../node/admin/admin-client.ts"
import type { S3Options } from "../backup/s3/location.ts"
import { ServerError } from "../client/response.ts"
import { displayName, qualified, quoted } from "../import/cql-text.ts"
import { readDialect } from "../import/dialect-features.ts"
import { isBelvedere } from "../import/read-schema.ts"
import type { Report } from "../import/report.ts"
import { readNodes } from "../import/run-import.ts"
import { type Writer, nullIfRejected } from "../import/session.ts"
import { waitForBuild } from "../import/wait-for-builds.ts"
import { type LoadSource, loadTables } from "../load/load-tables.ts"
import { FileError, withFileTree } from "./files/file-tree.ts"
import { mergeSSTables } from "./merge/merge-sstables.ts"
import { partitionMutations } from "./merge/mutations.ts"
import { type Plan, type PlanOptions, planImport } from "./plan.ts"
import type { Definition } from "./schema/definitions.ts"
import { copyBytes } from "./files/copy-size.ts"

export interface SSTableOptions extends PlanOptions, S3Options {
  /** A directory or an s3:// location. */
  readonly sstables: string
  readonly replicationFactor?: number
  readonly merge?: boolean
  readonly skipSpaceCheck?: boolean
  readonly requireComplete?: boolean
  readonly schemaOnly?: boolean
}

export interface Destination {
  readonly target: Writer
  readonly admin: Target
  /** The admin ports that receive rows, or null to discover them. */
  readonly hosts: readonly Target[] | null
  readonly report: Report
  /** Whether the rows that the tables already have come from this input. */
  readonly isRerun?: (id: string) => boolean
}

/** Resolves with false if the rows were loaded, but a function, an index or a view could not be created. */
export async function importSSTables(destination: Destination, options: SSTableOptions): Promise<boolean> {
  const { target, report } = destination
  if (!(await isBelvedere(target))) throw new Error("The target is not a Belvedere cluster. Check --to")
  const cluster = {
    dataCenters: (await readNodes(target)).dataCenters,
    factor: options.replicationFactor,
    dialect: await readDialect(target),
  }
  return withFileTree(options.sstables, options, async (tree) => {
    const plan = planImport(tree, options, cluster)
    for (const note of plan.notes) report.note(note)
    const { nodes, gaps } = plan.coverage
    if (options.requireComplete === true && gaps.length > 0)
      throw new Error(["The files are not proved complete, so nothing was imported:", ...gaps].join("\n  "))
    // A load can take hours, so the gaps are named before it too.
    for (const gap of gaps) report.note(gap)
    await checkTablesAreKnown(target, plan)
    const isDerived = ({ kind }: Definition): boolean => kind === "index" || kind === "view"
    const base = await create(
      destination,
      plan.elements.filter((element) => !isDerived(element)),
    )
    if (options.schemaOnly !== true) await load(destination, plan, tree.root, options)
    const derived = await create(destination, plan.elements.filter(isDerived))
    for (const element of derived) {
      await waitForBuild(target, element, report)
      report.result(`${element.name}: built the ${element.kind}`)
    }
    report.result(
      gaps.length === 0
        ? `The files are complete: they include every node that has replicas (nodes: ${nodes})`
        : ["The files are not proved complete:", ...gaps].join("\n  "),
    )
    return base.length + derived.length === plan.elements.length
  })
}

async function checkTablesAreKnown(target: Writer, { tables, elements }: Plan): Promise<void> {
  for (const { keyspace, table, sstables } of tables) {
    const name = displayName(keyspace, table)
    if (elements.some((element) => element.kind === "table" && element.name === name)) continue
    if ((await target.prepare(`SELECT * FROM ${qualified(keyspace, table)}`).catch(nullIfRejected)) === null)
      throw new FileError(sstables[0]?.data.path ?? name, `the table ${name} has no schema. Give it with --schema`)
  }
}

/** Resolves with the elements that now exist. Rejects if the target refuses one that rows depend on. */
async function create({ target, report }: Destination, elements: readonly Definition[]): Promise<Definition[]> {
  const created: Definition[] = []
  for (const element of elements) {
    const { kind, keyspace, name, text, notes } = element
    try {
      const result = await target.retry(async () => {
        if (kind !== "keyspace") await target.attempt(`USE ${quoted(keyspace)}`)
        return target.attempt(text)
      })
      if (result.kind === "schema") for (const note of notes) report.note(`${kind} ${name}: ${note}`)
      created.push(element)
    } catch (error) {
      if (!(error instanceof ServerError)) throw error
      const message = `cannot create the ${kind} ${name}: ${error.message}`
      if (kind === "keyspace" || kind === "type" || kind === "table") throw new Error(message)
      report.error(message)
    }
  }
  return created
}

async function load(
  { admin, hosts, report, isRerun }: Destination,
  { tables }: Plan,
  root: string,
  { merge: isMerge = false, skipSpaceCheck = false }: SSTableOptions,
): Promise<void> {
  const sources = tables.map(({ keyspace, table, sstables, drops }): LoadSource => ({
    keyspace,
    table,
    bytes: skipSpaceCheck ? 0 : copyBytes(sstables),
    mutations: (schema, from) => partitionMutations(mergeSSTables(sstables, schema, drops, from), schema.id),
  }))
  // Sizes are left out, so that a load continues after a truncated file is replaced.
  const files = tables.flatMap(({ sstables }) => sstables.map(({ data, base }) => [data.path.slice(root.length), base]))
  const id = `sstables-${hash("sha256", JSON.stringify(files)).slice(0, 12)}`
  const rows =
    sources.length === 0
      ? 0
      : await loadTables(admin, sources, { id, isMerge: isMerge || isRerun?.(id) === true, hosts })
  report.result(
    `Loaded ${rows.toLocaleString("en-US")} rows and tombstones (tables: ${tables.length}, SSTables: ${files.length})`,
  )
}
