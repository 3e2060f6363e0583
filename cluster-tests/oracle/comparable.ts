// Normalises responses before they are compared, by removing accidental differences and the warnings that Belvedere
// deliberately omits.

/** Cassandra warnings that Belvedere deliberately omits. See `no-view-warning` and `no-use-warning` in differences.md. */
const LEFT_OUT = /^warning: (Materialized views are experimental|`USE <keyspace>` with prepared statements)/

export function withoutWarnings(lines: readonly string[]): string[] {
  return lines.filter((line) => !LEFT_OUT.test(line))
}

/**
 * Removes the omitted warnings and Java object addresses, and sorts the lists that Cassandra prints in hash table
 * order.
 */
export function comparable(lines: readonly string[]): string[] {
  return withoutWarnings(lines).map((line) =>
    !/signatures: |tojson|@| ,/.test(line)
      ? line
      : line
          .replaceAll(
            /(signatures: )(.*)(\)(?:: use type casts to disambiguate)?)$/gm,
            (_, before: string, list: string, after: string) =>
              before +
              list
                .split(/, (?=\w+\.\w+ : )/)
                .toSorted()
                .join(", ") +
              after,
          )
          // Cassandra reports whichever spelling of the function was first used for the type since it started.
          .replaceAll("system.tojson(", "system.to_json(")
          .replaceAll(/@[0-9a-f]{6,8}\b/g, "@")
          .replaceAll(/\b(\w+(?: ,\w+)+)/g, (list) => list.split(" ,").toSorted().join(" ,")),
  )
}
