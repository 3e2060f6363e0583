// Answers as they are compared: what one server says by chance, or leaves out on purpose, is alike.

/** Warnings of Cassandra's that are left out on purpose: COMPAT.md's `no-view-warning` and `no-use-warning`. */
const LEFT_OUT = /^warning: (Materialized views are experimental|`USE <keyspace>` with prepared statements)/

export function withoutWarnings(lines: readonly string[]): string[] {
  return lines.filter((line) => !LEFT_OUT.test(line))
}

/** Lists that come in the order of a Java hash table are sorted, and addresses of Java objects left out. */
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
          // Called by the name that was used first for the type, since the server began.
          .replaceAll("system.tojson(", "system.to_json(")
          .replaceAll(/@[0-9a-f]{6,8}\b/g, "@")
          .replaceAll(/\b(\w+(?: ,\w+)+)/g, (list) => list.split(" ,").toSorted().join(" ,")),
  )
}
