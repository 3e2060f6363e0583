// Creates generated views in the simulator and reads them as a user would, so a result does not depend on the plan.
import { RequestError } from "../../cql/errors.ts"
import { typeName } from "../../data/types/type-name.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { rowText, rowsOf } from "../sql-views/harness/rows.ts"
import { Session } from "../sql-views/harness/session.ts"
import { generatedDefinitions } from "./definitions.ts"
import { CHANGES, INSERTS, type SampleRows } from "./sample-rows.ts"
import { CREATE_KEYSPACE, TABLES, namedViewsOf } from "./sample-schema.ts"

/** What SELECT * returns. */
interface Reading {
  readonly columns: string
  /** Sorted. */
  readonly rows: readonly string[]
}

export interface Result {
  readonly index: number
  readonly text: string
  /** The error of CREATE. All definitions run with the view extensions enabled. */
  error?: string
  /** What went wrong after the view was accepted. This is always a bug. */
  readonly failure?: string
  built?: Reading
  changed?: Reading
}

/** Views share a cluster to save its start. More would make each schema change slower. */
const VIEWS_PER_CLUSTER = 12

export async function* resultsOf(
  indexes: readonly number[],
  rows: SampleRows = { inserts: INSERTS, changes: CHANGES },
): AsyncGenerator<Result> {
  const definitions = generatedDefinitions()
  for (let start = 0; start < indexes.length; start += VIEWS_PER_CLUSTER) {
    const batch = indexes.slice(start, start + VIEWS_PER_CLUSTER)
    yield* await run(
      batch.map((index) => ({ index, text: definitions[index]!.text })),
      rows,
    )
  }
}

/** If the cluster fails, runs each view alone to find the cause. */
async function run(batch: readonly Result[], rows: SampleRows): Promise<Result[]> {
  try {
    const results = batch.map((each) => ({ ...each }))
    await fill(results, rows)
    return results
  } catch (error) {
    if (batch.length === 1) return [{ ...batch[0]!, failure: String(error) }]
    const results: Result[] = []
    for (const each of batch) results.push((await run([each], rows))[0]!)
    if (results.every(({ failure }) => failure === undefined)) throw error
    return results
  }
}

async function fill(results: readonly Result[], { inserts, changes }: SampleRows): Promise<void> {
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 1,
    configure: () => ({ hasViewExtensions: true, hasColumnMasks: true }),
  })
  const session = new Session(cluster)
  const named = namedViewsOf(results.map(({ text }) => text).join(" "))
  const creates = (relations: typeof TABLES): string[] => relations.map(({ create }) => create)
  await cluster.wait(session.run([CREATE_KEYSPACE, ...creates(TABLES), ...inserts, ...creates(named)]))
  for (const result of results) {
    await cluster.wait(session.send(result.text.replace(/\bmv\b/, `mv${result.index}`))).catch((error: unknown) => {
      if (!(error instanceof RequestError)) throw error
      result.error = error.message.split("\n")[0]!
    })
  }
  const accepted = results.filter(({ error }) => error === undefined)
  for (const result of accepted) result.built = await cluster.wait(read(session, result))
  await cluster.wait(session.run(changes))
  for (const result of accepted) result.changed = await cluster.wait(read(session, result))
}

async function read(session: Session, { index, text }: Result): Promise<Reading> {
  const name = `mv${index}`
  if (/deferred|on.demand|'every'|REFRESH NEXT/i.test(text)) await session.send(`REFRESH MATERIALIZED VIEW ${name}`)
  await session.send(`WAIT FOR VIEW ${name}`)
  const result = await session.allPages(`SELECT * FROM ${name}`)
  return {
    columns: result.metadata!.columns.map((column) => `${column.name} ${typeName(column.type)}`).join(", "),
    rows: rowsOf(result)
      .map((row) => rowText(row))
      .toSorted(),
  }
}
