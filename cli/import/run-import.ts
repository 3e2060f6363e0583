// The steps of an import: check both clusters, create the schema, copy the rows, build indexes and views, and verify.
//
// The checks change nothing, and a failed check ends the import. After them, an element that fails is reported and the
// import continues with the others, unless a cluster has stopped responding.
import type { Dialect } from "../../data/schema/dialect.ts"
import { quoteIdentifier } from "../../data/types/type-name.ts"
import { ServerError } from "../client/response.ts"
import { type Transfer, copyTable } from "./copy-table.ts"
import { displayName } from "./cql-text.ts"
import { type Creation, baseCreations, derivedCreations } from "./create-statements.ts"
import { neededOption, readDialect, readDialectFeatures } from "./dialect-features.ts"
import type { MigrationOptions } from "./migration-options.ts"
import { type Keyspace, type Table, isBelvedere, readKeyspace, sqlViews, userKeyspaces } from "./read-schema.ts"
import { type Pairs, correctDifferences, listDifferences } from "./reconcile.ts"
import type { DataCenters } from "./replication.ts"
import { type Reader, RetriesExhaustedError, nullIfRejected } from "./session.ts"
import { StateFile, isSameCluster } from "./state-file.ts"
import { type TablePair, checkUnmasked, hasRows, pairTables } from "./table-pair.ts"
import { verifyTable } from "./verify-table.ts"
import { waitForBuild } from "./wait-for-builds.ts"

export const EXIT = { success: 0, different: 1, failure: 2 } as const

const DUAL_WRITES_NOTE =
  "--merge keeps the target's newer cells, even those of writes that the source refused. " +
  "After dual writes, use --diff and --correct to make the clusters equal"

export interface ImportOptions extends MigrationOptions {
  /** Defaults to every keyspace that users created. */
  readonly keyspace?: readonly string[]
  readonly replicationFactor?: number
  /** The path of the state file. */
  readonly state: string
  readonly restart?: boolean
  readonly merge?: boolean
  readonly verify?: boolean
  readonly verifyOnly?: boolean
}

/** Resolves with the exit code. Rejects if a check fails or a cluster stops responding. */
export async function runImport(transfer: Transfer, options: ImportOptions): Promise<number> {
  try {
    return await new Import(transfer, options).run()
  } finally {
    for (const warning of transfer.target.warnings.all) transfer.report.note(`the target warned: ${warning}`)
  }
}

class Import {
  readonly #transfer: Transfer
  readonly #options: ImportOptions
  #failures = 0

  constructor(transfer: Transfer, options: ImportOptions) {
    this.#transfer = transfer
    this.#options = options
  }

  async run(): Promise<number> {
    const { source, target, report } = this.#transfer
    const {
      state,
      restart = false,
      verify,
      verifyOnly,
      merge,
      schemaOnly,
      diff,
      correct,
      snapshotHosts,
    } = this.#options
    const [from, to] = [await readNodes(source), await readNodes(target)]
    if (isSameCluster(from.hostIds, to.hostIds))
      throw new Error("The source and the target are the same cluster. Name the target with --to")
    if (!(await isBelvedere(target))) throw new Error("The target is not a Belvedere cluster. Check --from and --to")
    const keyspaces = await chooseKeyspaces(source, this.#options.keyspace)
    if (schemaOnly !== true)
      for (const table of keyspaces.flatMap(({ tables }) => tables)) await checkUnmasked(source, table)
    let isEqual = true
    if (diff !== undefined) isEqual = await listDifferences(this.#transfer, await this.#allPairs(keyspaces), diff)
    else if (correct !== undefined) {
      const nodes = { host: target.options.host, hosts: snapshotHosts, hostIds: to.hostIds }
      isEqual = await correctDifferences(this.#transfer, await this.#allPairs(keyspaces), correct, nodes)
    } else if (schemaOnly === true) {
      for (const keyspace of keyspaces) await this.#copy(keyspace, to.dataCenters, null)
      report.note("rows, roles and permissions are not copied")
    } else if (verifyOnly !== true) {
      const file = new StateFile(state, { source: from.hostIds, target: to.hostIds }, source.nowSeconds(), restart)
      try {
        for (const keyspace of keyspaces) await this.#checkExistingTables(keyspace, file)
        for (const keyspace of keyspaces) await this.#copy(keyspace, to.dataCenters, file)
      } finally {
        file.close()
      }
      report.note("roles and permissions are not copied")
      if (merge === true) report.note(DUAL_WRITES_NOTE)
    }
    for (const keyspace of verify === true || verifyOnly === true ? keyspaces : []) {
      await this.#forEachPair(keyspace, async (pair, existing) => {
        await checkUnmasked(target, existing)
        if (!(await verifyTable(this.#transfer, pair))) isEqual = false
      })
    }
    if (this.#failures === 0) return isEqual ? EXIT.success : EXIT.different
    report.error(`the import is incomplete because of ${this.#failures === 1 ? "the error" : "the errors"} above`)
    return EXIT.failure
  }

  async #allPairs(keyspaces: readonly Keyspace[]): Promise<Pairs> {
    const pairs = new Map<TablePair, Table>()
    for (const keyspace of keyspaces) {
      await this.#forEachPair(keyspace, async (pair, existing) => {
        await checkUnmasked(this.#transfer.target, existing)
        pairs.set(pair, existing)
      })
    }
    if (this.#failures > 0) throw new Error("No rows were compared. Fix the errors above, and run the command again")
    return pairs
  }

  async #checkExistingTables(keyspace: Keyspace, file: StateFile): Promise<void> {
    const { source, target } = this.#transfer
    for (const existing of (await readKeyspace(target, keyspace.name))?.tables ?? []) {
      const table = keyspace.tables.find(({ name }) => name === existing.name)
      if (table === undefined) continue
      const pair = await pairTables(source, table, target, existing)
      const { name } = pair.source
      // Progress that was recorded for a dropped table says nothing about the rows of its successor.
      const isResumed = file.table(name)?.identity === pair.identity
      if (this.#options.merge !== true && !isResumed && (await hasRows(target, pair.target)))
        throw new Error(`The target already has rows in ${name}. Use --merge to add the source's rows to them`)
    }
  }

  /** Without a state file, it copies only the schema. */
  async #copy(keyspace: Keyspace, dataCenters: DataCenters, file: StateFile | null): Promise<void> {
    const { target, report } = this.#transfer
    for (const omission of keyspace.omissions) report.note(`skipped ${omission}`)
    for (const creation of baseCreations(keyspace, dataCenters, this.#options.replicationFactor))
      await this.#create(creation)
    await this.#forEachPair(keyspace, async (pair, existing) => {
      if (file === null) return report.result(`${pair.source.name}: the table is ready`)
      if (pair.source.hasCounters) await checkUnmasked(target, existing)
      await copyTable(this.#transfer, pair, file, this.#options.merge === true)
    })
    const dialect = await readDialect(target)
    await this.#addDialectFeatures(keyspace, dialect)
    const created: Creation[] = []
    for (const creation of derivedCreations(keyspace, dialect)) if (await this.#create(creation)) created.push(creation)
    await this.#noteChangedSemantics(keyspace, created)
    for (const creation of created) {
      try {
        await waitForBuild(target, creation, report)
        report.result(`${creation.name}: built the ${creation.kind}`)
      } catch (error) {
        // A view that is deferred on the source is deferred on the target too.
        if (!(error instanceof ServerError && error.message.includes("deferred"))) throw error
        report.note(error.message)
      }
    }
  }

  /** Belvedere up to 0.8.0 has extended views that do not follow SQL. */
  async #noteChangedSemantics({ name, describedViews }: Keyspace, created: readonly Creation[]): Promise<void> {
    if (describedViews === null || describedViews.length === 0) return
    const { source, target, report } = this.#transfer
    const [before, after] = [await sqlViews(source, name), await sqlViews(target, name)]
    for (const view of created)
      if (before?.has(view.name) === false && after?.has(view.name) === true)
        report.note(
          `view ${view.name}: follows SQL, unlike the source's, so its types, column names and rows may differ`,
        )
  }

  async #addDialectFeatures(keyspace: Keyspace, dialect: Dialect): Promise<void> {
    const { source, target, report } = this.#transfer
    for (const { predicate, what, text } of await readDialectFeatures(source, keyspace)) {
      const add = async (): Promise<void> => void (await target.retry(() => target.attempt(text)))
      const rejectsWrites = predicate === "hasConstraints" || what.startsWith("per_partition_rate_limit ")
      if (!dialect[predicate]) report.note(`skipped ${what}: it needs a target with ${neededOption(predicate)}`)
      else if (rejectsWrites && this.#options.schemaOnly === true)
        report.note(`skipped ${what}, which could reject copied rows. The import of the rows runs: ${text}`)
      else await this.#continueOnFailure(`cannot add ${what}`, add)
    }
  }

  #create({ kind, name, text, notes }: Creation): Promise<boolean> {
    const { target, report } = this.#transfer
    return this.#continueOnFailure(`cannot create the ${kind} ${name}`, async () => {
      const result = await target.retry(() => target.attempt(text))
      if (result.kind === "schema") for (const note of notes) report.note(`${kind} ${name}: ${note}`)
    })
  }

  async #forEachPair(keyspace: Keyspace, action: (pair: TablePair, existing: Table) => Promise<void>): Promise<void> {
    const { source, target } = this.#transfer
    const tables = (await readKeyspace(target, keyspace.name))?.tables
    for (const table of keyspace.tables) {
      await this.#continueOnFailure(displayName(keyspace.name, table.name), async () => {
        const existing = tables?.find(({ name }) => name === table.name)
        if (existing === undefined) throw new Error("the target does not have this table")
        await action(await pairTables(source, table, target, existing), existing)
      })
    }
  }

  /** Resolves with false after reporting a failure. */
  async #continueOnFailure(subject: string, action: () => Promise<void>): Promise<boolean> {
    try {
      await action()
      return true
    } catch (error) {
      if (error instanceof RetriesExhaustedError) throw error
      this.#transfer.report.error(`${subject}: ${(error as Error).message}`)
      this.#failures++
      return false
    }
  }
}

export async function readNodes(reader: Reader): Promise<{ hostIds: string[]; dataCenters: DataCenters }> {
  const hostIds: string[] = []
  const dataCenters = new Map<string, number>()
  type NodeRow = { host_id: string | null; data_center: string }
  for (const table of ["local", "peers"]) {
    const text = (name: string): string => `SELECT host_id, data_center FROM system.${name}`
    // Only peers_v2 lists every node when nodes share an address, but older servers lack it.
    const newer = table === "peers" ? await reader.objects<NodeRow>(text("peers_v2")).catch(nullIfRejected) : null
    for (const row of newer ?? (await reader.objects<NodeRow>(text(table)))) {
      if (row.host_id === null) continue
      hostIds.push(row.host_id)
      dataCenters.set(row.data_center, (dataCenters.get(row.data_center) ?? 0) + 1)
    }
  }
  return { hostIds, dataCenters }
}

async function chooseKeyspaces(source: Reader, wanted: readonly string[] | undefined): Promise<Keyspace[]> {
  const available = await userKeyspaces(source).catch((error: unknown) => {
    if (!(error instanceof ServerError)) throw error
    throw new Error(`Cannot read the source's system_schema, which needs Cassandra 3.0 or later: ${error.message}`)
  })
  if (available.length === 0) throw new Error("The source has no keyspaces other than its own")
  const names = (wanted ?? available).map((given) => {
    const name = [given, given.replace(/^"(.*)"$/, "$1"), given.toLowerCase()].find((each) => available.includes(each))
    if (name !== undefined) return name
    throw new Error(`The source has no user keyspace ${given}. It has ${available.map(quoteIdentifier).join(", ")}`)
  })
  const keyspaces: Keyspace[] = []
  for (const name of new Set(names)) {
    const keyspace = await readKeyspace(source, name)
    if (keyspace === null) throw new Error(`The keyspace ${name} was dropped from the source`)
    keyspaces.push(keyspace)
  }
  return keyspaces
}
