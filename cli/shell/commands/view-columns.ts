// The statement of a view has no types, and often no key. The shell adds them as comments, so that its output still loads.
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import { CONSISTENCY } from "../../../cql/errors.ts"
import type { Session } from "../session.ts"

/** The names are unquoted. In a script, a view that Cassandra could have is described exactly as by cqlsh. */
export async function printViewColumns(
  session: Session,
  keyspace: string,
  view: string,
  isInteractive: boolean,
): Promise<void> {
  const read = async (
    columns: string,
    table: string,
    name: string,
  ): Promise<readonly (readonly (Buffer | null)[])[]> => {
    const query = `SELECT ${columns} FROM system_schema.${table} WHERE keyspace_name = '${keyspace}' AND ${name} = '${view}'`
    return (await session.query(query, { consistency: CONSISTENCY.localOne })).rows
  }
  if (!isInteractive && !(await read("where_clause", "views", "view_name")).join().includes("INCOMPLETE '")) return
  const columns = (await read("column_name, type, kind, position", "columns", "table_name"))
    .map(([name, type, kind, position]) => ({
      name: quoteIdentifier(String(name)),
      type: String(type),
      kind: String(kind),
      position: position?.readInt32BE() ?? 0,
    }))
    .sort((a, b) => a.position - b.position)
  const ofKind = (wanted: string): typeof columns => columns.filter(({ kind }) => kind === wanted)
  const namesOf = (kind: string): string[] => ofKind(kind).map(({ name }) => name)
  const lines = [
    ...["partition_key", "clustering", "regular"].flatMap(ofKind).map(({ name, type }) => `${name} ${type},`),
    `PRIMARY KEY (${[`(${namesOf("partition_key").join(", ")})`, ...namesOf("clustering")].join(", ")})`,
  ]
  // A quoted name can have a line break.
  session.printResult(`\n-- Columns:\n${lines.join("\n").replaceAll(/^/gm, "--     ")}\n`)
}
