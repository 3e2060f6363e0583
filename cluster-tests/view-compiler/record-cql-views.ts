// Writes the recording that cql-views.ts describes, which takes minutes. Copy both files into a checkout of release
// 0.8.0, and run this there:
//
//   node cluster-tests/view-compiler/record-cql-views.ts
import assert from "node:assert"
import { readFileSync } from "node:fs"
import { isDeepStrictEqual } from "node:util"
import { isExtendedView } from "../../cql/select/sql-reads.ts"
import type { SchemaDescriptor } from "../../data/schema/schema.ts"
import { semanticsOf } from "../../data/views/view-semantics.ts"
import { type CqlView, readingsOf, schemaOf, startSession, writeCqlViews } from "./cql-views.ts"
import { generatedDefinitions } from "./definitions.ts"
import { readRecording } from "./recording.ts"
import { CREATE_KEYSPACE, TABLES, namedViewsOf } from "./sample-schema.ts"

const { version } = JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8")) as {
  version: string
}
assert.equal(version, "0.8.0", "The recording is that of release 0.8.0")

const definitions = generatedDefinitions()
const base = await baseSchema()
const views: CqlView[] = []
// results.txt lists the definitions that the compiler accepts.
for (const line of readRecording("results.txt")) {
  const view = await record(base, parseInt(line))
  if (view !== null) views.push(view)
}
writeCqlViews({ base, views })
console.log(`Recorded ${views.length} views`)

async function baseSchema(): Promise<SchemaDescriptor> {
  const session = await startSession()
  await session.cluster.wait(session.run([CREATE_KEYSPACE, ...TABLES.map(({ create }) => create)]))
  return session.cluster.state.schema
}

/** Returns null for a view that is not extended, or has the semantics 'sql'. */
async function record(schema: SchemaDescriptor, index: number): Promise<CqlView | null> {
  const { text } = definitions[index]!
  if (/semantics = 'sql'/.test(text)) return null
  const session = await startSession(schema)
  const { cluster } = session
  const before = session.stored
  await cluster.wait(session.run([...namedViewsOf(text).map(({ create }) => create), text]))
  const table = cluster.table("ks", "mv")
  if (semanticsOf(table.view) !== "cql" || !isExtendedView(table, cluster.node(1).metadata.current().schema))
    return null
  const { stored } = session
  const tables = stored.filter((each) => !before.some((old) => isDeepStrictEqual(old, each)))
  const view = {
    index,
    text,
    tables,
    nextTableId: cluster.state.schema.nextTableId,
    ...(await readingsOf(session, text)),
  }
  assert.deepEqual(
    schemaOf(schema, view).keyspaces[0]!.tables.map(({ id }) => id),
    stored.map(({ id }) => id),
  )
  return view
}
