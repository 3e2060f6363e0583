// What each kind of statement does within an attempt of its transaction.
import { CONSISTENCY, InvalidRequestError } from "../../cql/errors.ts"
import type { CasRequest, EncodeContext, ReadPlan, Select, TransactionPlan, TransactionValues } from "../../cql/plan.ts"
import type { QueryOptions, ReadWatch } from "../../cql/request.ts"
import type { CasMember } from "../../cql/writes/cas-request.ts"
import { BallotPaths } from "../../cql/writes/list-paths.ts"
import type { ModificationPlan } from "../../cql/writes/write-plan.ts"
import { asBuffer } from "../../data/support/bytes.ts"
import { type ReadCommand, copyReadCommand } from "../../data/store/read-command.ts"
import { toNumber } from "../../data/support/timestamp.ts"
import { Buffer } from "../../runtime/pure.ts"
import type { Body, Encode, Scope } from "../transactions/transaction.ts"
import { distinctReads } from "../../cql/writes/existing-rows.ts"
import { checkWrittenBytes } from "../transactions/write-set.ts"
import { checkPartitionCount } from "../transactions/locks.ts"
import { refuseLostElements } from "../../cql/transactions/repeated-writes.ts"
import type { TableSchema } from "../../data/schema/schema.ts"
import { belongsToTotalsView } from "../../data/views/view-forms.ts"
import { completed } from "../../runtime/completed.ts"
import { locksTables } from "../transactions/read-needs.ts"
import type { CommandCheck } from "../views/omissions/omitted-rows.ts"
import type { TotalsReader } from "./computed-reads.ts"
import { sourceOf } from "./transaction-levels.ts"
import { rowsOf } from "../../cql/transactions/transaction-result.ts"

export type Page = ReturnType<Select["result"]>

/** What an attempt needs of its request. */
export interface BodyContext {
  /** A copy that outlives the request's frame. */
  readonly options: QueryOptions
  readonly nowSeconds: number
  readonly maxBytes: number
  readonly watch: ReadWatch | undefined
  /** These add the guardrails and limits. */
  guardRead(plan: ReadPlan): ReadPlan
  guardWrite(encode: Encode): Encode
  omissionCheck(table: TableSchema): CommandCheck | null
  totalsReader(view: TableSchema, nowSeconds: number, deadlineMs: number): TotalsReader
}

/** One page of a SELECT. */
export function pageBody(
  plan: ReadPlan,
  { options, nowSeconds, guardRead, omissionCheck, totalsReader, watch }: BodyContext,
): Body<Page> {
  const select = guardRead(plan).bind(options, nowSeconds)
  const next = (): ReadCommand | null => {
    const command = select.next()
    return command && copyReadCommand(command)
  }
  const first = next()
  const source = sourceOf(plan)
  const isKeyed = first?.target.kind === "partition" && (source === null || !locksTables(source))
  return {
    reads: isKeyed ? [{ table: first.table, key: asBuffer(first.target.key) }] : [],
    writes: [],
    sources: source === null ? [] : [source],
    async run(scope) {
      const totals = belongsToTotalsView(plan.table) ? totalsReader(plan.table, nowSeconds, scope.deadlineMs) : null
      const check = omissionCheck(plan.table)
      const read = (command: ReadCommand): Promise<void> => {
        const omission = check?.(command) ?? null
        if (omission !== null) throw omission
        if (totals !== null) return completed((done) => totals.read(command, CONSISTENCY.quorum, select, { done }))
        return source === null ? scope.read(command, select) : scope.readSource(source, command, select)
      }
      try {
        for (let command = first; command !== null; command = next()) {
          const before = select.rowsExamined ?? 0
          await read(command)
          watch?.examined((select.rowsExamined ?? 0) - before)
          const ended = watch?.endError() ?? null
          if (ended !== null) throw ended
        }
        const { rows, pagingState, warnings, ...page } = select.result()
        return {
          ...page,
          rows: Buffer.from(rows),
          pagingState: pagingState && Buffer.from(pagingState),
          warnings: [...warnings, ...(totals?.warnings ?? [])],
        }
      } finally {
        totals?.close()
      }
    },
  }
}

/**
 * Writes without conditions. In a plain batch, a range or partition deletion also covers the batch's own rows. In BEGIN
 * TRANSACTION it does not.
 */
export function writesBody(
  members: readonly CasMember[],
  isBatch: boolean,
  { nowSeconds, maxBytes, guardWrite }: BodyContext,
): Body<null> {
  return {
    reads: [],
    writes: members.flatMap(({ plan, values }) => {
      const keys = plan.keys(values)
      checkPartitionCount(keys.length)
      return keys.map((key) => ({ table: plan.table, key: Buffer.from(key) }))
    }),
    async run(scope) {
      const prior = members.map(({ plan, values }) => plan.priorOrdered(values, nowSeconds))
      await Promise.all(
        distinctReads(prior.flatMap(({ reads }) => reads)).map(({ command, sink }) => scope.read(command, sink)),
      )
      const encode = (plain: EncodeContext): number => {
        const ordered = { ...plain, listPaths: new BallotPaths(toNumber(plain.timestampHigh, plain.timestampLow)) }
        let count = 0
        for (const [index, { plan, values }] of members.entries()) {
          count += plan.encodeOrdered(values, isBatch && plan.definition.deletes ? plain : ordered, prior[index])
          checkWrittenBytes(plain.writer.out.length, maxBytes)
        }
        if (!isBatch) refuseLostElements(members, plain.writer.out.view())
        return count
      }
      scope.write(guardWrite(encode))
      return null
    },
  }
}

export function conditionalBody(request: CasRequest, hidesMasked: boolean, { guardWrite }: BodyContext): Body<Page> {
  return {
    reads: [],
    writes: [request],
    async run(scope) {
      const { command, sink } = request.read()
      await scope.read(command, sink)
      const applies = request.applies()
      if (applies) scope.write(guardWrite((context) => request.encode(context)))
      return { ...request.result(applies, hidesMasked), pagingState: null, warnings: [] }
    },
  }
}

/** BEGIN TRANSACTION. Its result is never paged, because fetching a page would run the writes again. */
export function statementBody(
  plan: TransactionPlan,
  values: TransactionValues,
  context: BodyContext,
): Body<Page | null> {
  const unpaged = { ...context, options: { ...context.options, values, pageSize: -1, pagingState: null } }
  const reads = plan.reads.map((read) => pageBody(read, unpaged))
  const writes = writesBody(
    plan.writes.map((write) => ({ plan: write as ModificationPlan, values })),
    false,
    context,
  )
  const run = async (scope: Scope): Promise<Page | null> => {
    const pages = await Promise.all(reads.map((read) => read.run(scope)))
    if (pages.some(({ pagingState }) => pagingState !== null))
      throw new InvalidRequestError("The result of a SELECT within a transaction must fit in one response")
    values.warnings.clear()
    values.rows = pages.map((page) => rowsOf(page).next().value ?? null)
    const isApplied = plan.holds(values)
    if (isApplied && plan.writes.length > 0) await writes.run(scope)
    const result = plan.result(values, isApplied, pages.at(-1) ?? null)
    return result && { ...result, pagingState: null, warnings: pages.flatMap((page) => page.warnings) }
  }
  const sources = reads.flatMap((read) => read.sources ?? [])
  return { reads: reads.flatMap((read) => read.reads), writes: writes.writes, sources, run }
}
