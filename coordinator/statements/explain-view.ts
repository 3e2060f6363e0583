// Answers EXPLAIN CREATE MATERIALIZED VIEW. The statement is evaluated as CREATE would evaluate it, and the resulting
// schema is described instead of being proposed. A rejection by a guardrail becomes a row.
import { EXPLAIN_METADATA } from "../../cql/explain/explain-rows.ts"
import { viewPlan } from "../../cql/explain/view-plan.ts"
import type { Prepared, SchemaPlan } from "../../cql/plan.ts"
import type { QueryOptions, Reply } from "../../cql/request.ts"
import type { ViewOutcome } from "../../cql/schema/view.ts"
import { evaluatorOf } from "../../cql/expressions/computation.ts"
import { encodedRows } from "../../cql/terms/result-metadata.ts"
import { resolveSchema } from "../../data/schema/resolve-schema.ts"
import type { KeyspaceDescriptor, KeyspaceSchema, TableDescriptor, TableSchema } from "../../data/schema/schema.ts"
import { Explanation } from "../explain/explanation.ts"
import { isFillingView } from "../../data/views/fills.ts"
import { bucketText, viewCosts } from "../explain/view-costs.ts"
import type { ExplainParts } from "./explain-execution.ts"
import { evaluateSchema } from "./schema-execution.ts"
import { type ViewGuarantee, guaranteeOf } from "../../data/views/view-guarantee.ts"
import { successorOf, withSwitched } from "../../cql/views/stored/versions.ts"
import { findTable } from "../../cql/catalog/edit.ts"
import { rootsOf } from "../../data/views/stages.ts"
import { viewEstimate } from "../explain/view-estimate.ts"

const PROMISES: Readonly<Record<ViewGuarantee, string>> = {
  asynchronous: "a read may miss recent writes, unless it follows WAIT FOR VIEW",
  synchronous: "a write is acknowledged once the view has it",
  refreshed: "writes reach the view only through a refresh",
  atomic: "transactions and SERIAL reads see the view change together with its tables",
}

export async function explainView(
  { deps, access, guardrails }: ExplainParts,
  prepared: Prepared & { readonly plan: SchemaPlan },
  options: QueryOptions,
  reply: Reply,
): Promise<void> {
  const isNewest = (await deps.metadata.catchUpAtHome()) || (await deps.metadata.catchUpToLatest())
  const { snapshot, outcome, guard } = evaluateSchema({ ...deps, access }, prepared.plan, reply.client, {
    nowMicros: deps.clock.nowMicros(),
    isNewest,
  })
  const out = new Explanation(reply.client)
  const { next, event, warnings, advice: planAdvice = [] }: ViewOutcome = outcome
  if (event === null) out.add("stored", null, "Nothing: the view already exists")
  else {
    const keyspaces = next.keyspaces
      .filter(({ name }) => name === event.keyspace)
      .map((keyspace) => {
        const successor = successorOf(keyspace, findTable(keyspace, event.name as string) as TableDescriptor)
        return successor === undefined ? keyspace : withSwitched(keyspace, successor)
      })
    const schema = resolveSchema({ ...next, keyspaces }, [], evaluatorOf)
    const { tables } = schema.keyspaces.get(event.keyspace) as KeyspaceSchema
    const created = [...tables.values()].filter(({ id }) => id >= snapshot.schemaDescriptor.nextTableId)
    out.addAll(
      viewPlan(
        created.sort((a, b) => a.id - b.id),
        schema,
      ),
    )
    const view = tables.get(event.name as string) as TableSchema
    out.addAll(viewCosts(view, schema))
    if (isFillingView(view)) out.add("stored", view, bucketText(view, keyspaces[0] as KeyspaceDescriptor))
    for (const detail of planAdvice) out.add("advice", view, detail)
    const guarantee = guaranteeOf(view, schema)
    out.add("guarantee", view, `${guarantee}: ${PROMISES[guarantee]}`)
    const advice = deps.totalsAdvice.of(view, schema, keyspaces[0] as KeyspaceDescriptor)
    if (access?.seesRows(reply.client, rootsOf(view, schema)) !== false) {
      const nowSeconds = Math.floor(deps.clock.nowMicros() / 1e6)
      out.addAll(await viewEstimate({ ...deps, snapshot, nowSeconds }, view, created, schema))
      if (advice !== null && !warnings.includes(advice)) out.add("warning", null, advice)
    }
  }
  for (const warning of warnings) out.add("warning", null, warning)
  out.check(null, (checked) => guardrails?.statement(prepared, options, checked))
  out.check(null, (checked) => (checked.warnings = guard()))
  const { metadata, count, rows } = encodedRows(EXPLAIN_METADATA, out.rows)
  reply.rows(metadata, options.skipMetadata, false, null, count, rows)
}
