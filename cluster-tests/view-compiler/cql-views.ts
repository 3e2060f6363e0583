// The recording testdata/e9f755d5-cql-views.json.br: what release 0.8.0 stores and returns for each generated view that is
// extended and has the semantics 'cql'. Only that release can write it.
//
// Each view was recorded in a cluster of its own: the sample tables got INSERTS, the named views that it needs and the
// view `mv` were created, and then the tables got CHANGES. `installed` repeats that without compiling anything.
import { readFileSync } from "node:fs"
import { brotliDecompressSync } from "node:zlib"
import type { SchemaDescriptor, TableDescriptor } from "../../data/schema/schema.ts"
import { typeName } from "../../data/types/type-name.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import { rowText, rowsOf } from "../sql-views/harness/rows.ts"
import { Session } from "../sql-views/harness/session.ts"
import type { Result } from "./results.ts"
import { CHANGES, INSERTS } from "./sample-rows.ts"

/** What SELECT * returns after the build, and after CHANGES. */
export type Readings = Required<Pick<Result, "built" | "changed">>

/** Serialized as JSON; property names are part of the format. */
export interface CqlView extends Readings {
  /** The position among the generated definitions. */
  readonly index: number
  readonly text: string
  /** The stored descriptors that the named views and `mv` have added or changed, including stages and parts. */
  readonly tables: readonly TableDescriptor[]
  readonly nextTableId: number
}

/** Serialized as JSON; property names are part of the format. */
export interface CqlViews {
  /** The keyspace `ks` with the sample tables, and no view. */
  readonly base: SchemaDescriptor
  readonly views: readonly CqlView[]
}

const RECORDING = new URL("testdata/e9f755d5-cql-views.json.br", import.meta.url)

export function readCqlViews(): CqlViews {
  return JSON.parse(brotliDecompressSync(readFileSync(RECORDING)).toString()) as CqlViews
}

/** The whole schema that release 0.8.0 stored once it had created the view. */
export function schemaOf(base: SchemaDescriptor, { tables, nextTableId }: CqlView): SchemaDescriptor {
  const [keyspace] = base.keyspaces
  const unchanged = keyspace!.tables.filter(({ id }) => !tables.some((table) => table.id === id))
  const all = [...unchanged, ...tables].sort((a, b) => (a.name < b.name ? -1 : 1))
  return { ...base, nextTableId, keyspaces: [{ ...keyspace!, tables: all }] }
}

/** Starts one node, whose tables have INSERTS if `base` is given. */
export async function startSession(base?: SchemaDescriptor): Promise<Session> {
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 1,
    configure: () => ({ hasViewExtensions: true, hasColumnMasks: true, tokensPerNode: 1 }),
    ...(base && { schema: base }),
  })
  const session = new Session(cluster)
  if (base !== undefined) await cluster.wait(session.run(INSERTS))
  return session
}

/** Starts a node, and gives it the view's recorded descriptors. The node then builds the view. */
export async function installed(base: SchemaDescriptor, view: CqlView): Promise<Session> {
  const session = await startSession(base)
  await session.cluster.wait(session.cluster.startSchema(schemaOf(base, view)))
  return session
}

/** Reads `mv`, whose definition is `text`, before and after it writes CHANGES. */
export async function readingsOf(session: Session, text: string): Promise<Readings> {
  const read = async (): Promise<Readings["built"]> => {
    if (/deferred|on.demand|'every'|REFRESH NEXT/i.test(text)) await session.send("REFRESH MATERIALIZED VIEW mv")
    await session.send("WAIT FOR VIEW mv")
    const result = await session.allPages("SELECT * FROM mv")
    return {
      columns: result.metadata!.columns.map(({ name, type }) => `${name} ${typeName(type)}`).join(", "),
      rows: rowsOf(result)
        .map((row) => rowText(row))
        .toSorted(),
    }
  }
  const built = await session.cluster.wait(read())
  await session.cluster.wait(session.run(CHANGES))
  return { built, changed: await session.cluster.wait(read()) }
}
