// Compiles SUBSCRIBE. Its plan is that of its query, so that permissions, guardrails, routing and EXPLAIN treat it as a
// read. `ReadPlan.subscription` describes how the query's results become pages of changes.
import type { CqlType } from "../../data/types/cql-type.ts"
import { nativeType } from "../../data/types/type-name.ts"
import { InvalidRequestError } from "../errors.ts"
import type { SelectStatement } from "../language/ast-dml.ts"
import { DEFAULT_HEARTBEAT_MS, MAX_HEARTBEAT_MS } from "../language/subscription-text.ts"
import type { ColumnSpecification } from "../metadata.ts"
import { compileWithRewrites } from "../rewrite/query-rewrite.ts"
import type { SelectPlan } from "../select/run/select-plan.ts"
import { findTable } from "../terms/find-table.ts"
import { resultMetadata } from "../terms/result-metadata.ts"
import { type CompileContext, columnReceiver } from "../terms/term.ts"
import { durationMs } from "../values/duration-text.ts"
import { withListedColumns } from "../select/wrapped-columns.ts"
import { shownTable } from "../../data/schema/shown-table.ts"
import { resultKey } from "./result-key.ts"

const MIN_HEARTBEAT_MS = 100

export function compileSubscribe(written: SelectStatement, context: CompileContext): SelectPlan {
  const statement = withListedColumns(written, shownTable(findTable(written.table, context)))
  // Rows become JSON only after they have been matched by key.
  const plan = compileWithRewrites({ ...statement, json: false }, context)
  const column = (name: string, type: CqlType): ColumnSpecification => columnReceiver(plan.table, { name, type })
  const text = nativeType("text")
  const columns = [
    column("op", text),
    ...(statement.json ? [column("[json]", text)] : plan.resultMetadata.columns),
    column("op_from", nativeType("int")),
    column("op_to", nativeType("int")),
    column("op_key", { kind: "list", element: text, frozen: true }),
  ]
  checkNames(columns)
  if (statement.json) checkNames(plan.resultMetadata.columns)
  plan.subscription = {
    ...resultKey(statement, plan.definition, context.hidesMasked === true),
    metadata: resultMetadata(columns),
    selected: plan.resultMetadata,
    isJson: statement.json,
    heartbeatMs: heartbeatMs(statement.subscription?.heartbeat ?? null),
    isVolatile: context.variables.isVolatile || context.variables.usesCompileTime,
    readsCellTimes: plan.definition.selection.needsCells,
  }
  return plan
}

/** Clients find `op` and the key columns by name. */
function checkNames(columns: readonly ColumnSpecification[]): void {
  const names = new Set<string>()
  for (const { name } of columns) {
    if (names.has(name))
      throw new InvalidRequestError(
        `The result of SUBSCRIBE would have two columns named ${name}: rename the selected one with AS`,
      )
    names.add(name)
  }
}

function heartbeatMs(text: string | null): number {
  const ms = text === null ? DEFAULT_HEARTBEAT_MS : durationMs(text)
  if (ms === null || ms < MIN_HEARTBEAT_MS || ms > MAX_HEARTBEAT_MS)
    throw new InvalidRequestError("heartbeat must be between 100ms and 1m")
  return ms
}
