// The largest mutation that a client may write: max_mutation_size, half a segment of the commit log.
//
// It is refused here, before anybody has it, and nowhere else: what is made of it (view entries, a batch's row, the commit of a
// conditional update, which has it twice) is larger, and a replica takes whatever another one took.
import { jsonText } from "../../cql/values/value-text.ts"
import { InvalidRequestError } from "../../cql/errors.ts"
import { combineMutations } from "../../data/combine-mutations.ts"
import { mutationKey } from "../../data/mutation.ts"
import { tablesOf } from "../../data/mutation-updates.ts"
import { partitionKeyValues } from "../../data/partition-key.ts"
import type { Schema, TableSchema } from "../../data/schema.ts"
import { mutationSizeAt } from "./mutation-tables.ts"

/** Why these mutations, `count` of them one behind the other, cannot be written; null: they can. Those of one partition are one. */
export function oversizedMutation(
  mutations: Buffer,
  count: number,
  schema: Schema,
  limit: number,
): InvalidRequestError | null {
  if (mutations.length <= limit) return null
  const { bytes } = combineMutations(mutations, count, schema)
  for (let at = 0; at < bytes.length;) {
    const size = mutationSizeAt(bytes, at)
    const mutation = bytes.subarray(at, at + size)
    at += size
    if (size <= limit) continue
    const tables = tablesOf(mutation)
      .map((id) => schema.tableById(id))
      .filter((table) => table !== null)
    const keys = tables.map((table) => `${table.name}.${keyText(table, mutationKey(mutation))}`).join(", ")
    return new InvalidRequestError(
      `Encountered an oversized mutation (${size}/${limit}) for keyspace: ${tables[0]?.keyspace ?? ""}. Top keys are: ${keys}`,
    )
  }
  return null
}

/** As Cassandra writes a partition key: the values with colons between them. */
function keyText(table: TableSchema, key: Buffer): string {
  const texts = partitionKeyValues(table, key).map((value, index) => {
    const json = jsonText((table.partitionKey[index] as TableSchema["partitionKey"][number]).type, value)
    return json.startsWith('"') ? (JSON.parse(json) as string) : json
  })
  return texts.join(":")
}
