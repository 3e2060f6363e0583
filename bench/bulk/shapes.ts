// The layouts of the table `sales`. All have the same regular columns, so that the same statements apply.
import { encodeInt32 } from "../../data/types/integers.ts"

export interface Shape {
  /** The columns of the primary key, which are all of type int. The first is the partition key, and the last is `id`. */
  readonly key: readonly string[]
  /** The number of consecutive ids that share a partition. */
  readonly partitionRows: number
  /** Whether rows have `tags`, a set that is not frozen. */
  readonly hasTags: boolean
  readonly ttlSeconds: number
}

export const SHAPES: ReadonlyMap<string, Shape> = new Map([
  ["sales", { key: ["id"], partitionRows: 1, hasTags: false, ttlSeconds: 0 }],
  ["series", { key: ["bucket", "id"], partitionRows: 5000, hasTags: false, ttlSeconds: 7 * 86_400 }],
  ["collection", { key: ["id"], partitionRows: 1, hasTags: true, ttlSeconds: 0 }],
])

export const TAGS_PER_ROW = 3
export const TAGS = 50

/** Returns the definition that follows the table's name. Only the type of `tags` differs between CQL and SQL. */
export function columnsOf({ key, hasTags }: Shape, tagsType: string): string {
  const keyColumns = key.map((name) => `${name} int`).join(", ")
  const tags = hasTags ? `, tags ${tagsType}` : ""
  return `(${keyColumns}, product int, customer int, status text, amount int, sold int${tags}, PRIMARY KEY (${key.join(", ")}))`
}

export function keyOf({ key, partitionRows }: Shape, id: number): number[] {
  return key.length === 1 ? [id] : [Math.floor(id / partitionRows), id]
}

/** Returns the serialized `tags` of a row. */
export function tagsOf(id: number): Buffer {
  const tags = Array.from({ length: TAGS_PER_ROW }, (_, at) => Buffer.from(`tag ${(id + at) % TAGS}`))
  const elements = tags.toSorted(Buffer.compare).flatMap((tag) => [encodeInt32(tag.length), tag])
  return Buffer.concat([encodeInt32(tags.length), ...elements])
}
