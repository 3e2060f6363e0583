// Reproduces the iteration order of a Java HashMap, because some of Cassandra's messages list items in that order.

/** Sorts the items into HashMap iteration order. `items` must be in insertion order. */
export function inHashOrder<T>(items: readonly T[], hashOf: (item: T) => number): T[] {
  let size = 16
  while (items.length > 0.75 * size) size *= 2
  const bucketOf = (item: T): number => {
    const hash = hashOf(item)
    return (hash ^ (hash >>> 16)) & (size - 1)
  }
  return items.toSorted((a, b) => bucketOf(a) - bucketOf(b))
}

/** Java's `String.hashCode`. */
export function textHash(text: string): number {
  return text.split("").reduce((sum, unit) => (Math.imul(31, sum) + unit.charCodeAt(0)) | 0, 0)
}
