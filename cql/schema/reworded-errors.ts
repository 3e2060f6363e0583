// The errors of schema statements that Cassandra 6 only reworded.
import { RequestError } from "../errors.ts"
import type { SchemaPlan } from "../plan.ts"

type Transform = SchemaPlan["transform"]
type Rewording = readonly [RegExp, (match: readonly string[], dataCenters: readonly string[]) => string]

const REWORDINGS: readonly Rewording[] = [
  [
    /^Cannot re-add previously dropped column ('.*?') (of type .*), incompatible with previous (type .*)/s,
    ([, name, added, dropped]) =>
      `Cannot add a column ${name} ${added}, incompatible with previously dropped column ${name} of ${dropped}`,
  ],
  [/^Can't (rename column .* because it has dependent .*)/s, ([, rest]) => `Cannot ${rest}`],
  [/^Invalid analyzer class option specified \[(.*)\]$/s, ([, name]) => `Unable to find analyzer class '${name}'`],
  [/^Transient replication is disabled/, () => "Transient replication is not enabled on this node"],
  [
    /^Trigger class '(.*)' couldn't be loaded$/s,
    ([all, name = ""]) => `${all} during validation. Reason : ${name.replaceAll(".", "/")}.`,
  ],
  [
    /^Unrecognized strategy option .* passed to (\w+) for keyspace \w+$/s,
    ([all, strategy], dataCenters) =>
      `${all}. Expected options: [${strategy === "SimpleStrategy" ? "replication_factor" : dataCenters.join(", ")}]`,
  ],
]

export function withRewordedErrors(transform: Transform): Transform {
  return (...parameters) => {
    try {
      return transform(...parameters)
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
      const cluster = parameters[4]
      for (const [pattern, reword] of REWORDINGS) {
        const match = pattern.exec(error.message)
        if (match !== null) error.message = reword(match, [...(cluster?.dataCenters.keys() ?? [])])
      }
      throw error
    }
  }
}
