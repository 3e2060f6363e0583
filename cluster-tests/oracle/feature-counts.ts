// Counts the statements that use each feature of Cassandra 6, to show that a run exercised more than their errors.
import { isNotApplied } from "./difference.ts"
import { rejectionOf } from "./requests.ts"
import type { TranscriptEntry } from "./transcript.ts"

/** Statement counts, by Cassandra's response. */
export interface FeatureCount {
  used: number
  accepted: number
  /** The statements that returned a row, other than that of a failed condition. */
  withRows: number
}

const FEATURES: Readonly<Record<string, RegExp>> = {
  BETWEEN: /^SELECT .* BETWEEN /s,
  "!=": /^SELECT .*[^\]] != /s,
  "NOT IN": /^SELECT .* NOT IN /s,
  "NOT CONTAINS": /^SELECT .* NOT CONTAINS (?!KEY)/s,
  "NOT CONTAINS KEY": /^SELECT .* NOT CONTAINS KEY /s,
  "element !=": /^SELECT .*\] != /s,
  LIKE: /^SELECT .* LIKE /s,
  "relations in DELETE": /^DELETE (?!.* IF ).* (BETWEEN|!=|NOT IN) /s,
  "relations in UPDATE": /^UPDATE (?!.* IF ).* (BETWEEN|!=|NOT IN) /s,
  "relations in IF": / IF .* (BETWEEN|NOT IN|NOT CONTAINS) /s,
  "CHECK in a definition": /^(CREATE TABLE|ALTER TABLE \w+ ADD) .* CHECK /,
  "NOT NULL": /^(CREATE|ALTER) TABLE .* NOT NULL/,
  "ALTER CHECK": / ALTER .* CHECK /,
  "DROP CHECK": / DROP CHECK$/,
  "CREATE TABLE LIKE": /^CREATE TABLE .* LIKE /,
  "COMMENT ON": /^COMMENT ON /,
  "SECURITY LABEL": /^SECURITY LABEL /,
  DESCRIBE: /^DESCRIBE /,
  "index hints": /cluded_indexes = /,
  length: /\blength\(/,
  octet_length: /octet_length\(/,
  format_bytes: /format_bytes\(/,
  format_time: /format_time\(/,
  transactions: /^BEGIN TRANSACTION /,
}

/** Kinds of write, counted only on tables that have had a constraint. */
const CONSTRAINED_WRITES: Readonly<Record<string, RegExp>> = {
  "constrained writes": /^(INSERT|UPDATE) /,
  "constrained batches": /APPLY BATCH$|;\n/,
  "constrained JSON": /INTO \w+ JSON /,
  "constrained conditional writes": / IF /,
}

export class FeatureCounts {
  readonly counts: ReadonlyMap<string, FeatureCount> = new Map(
    Object.keys({ ...FEATURES, ...CONSTRAINED_WRITES }).map((name) => [name, { used: 0, accepted: 0, withRows: 0 }]),
  )

  addWorld(transcript: readonly TranscriptEntry[]): void {
    const constrained = new Set<string>()
    for (const { question, theirs } of transcript.flatMap(({ answers }) => answers)) {
      const text = question.requests.map((request) => request.text).join(";\n")
      const table = / TABLE (t\d+) .* (CHECK |NOT NULL)/.exec(text)?.[1]
      if (table !== undefined && rejectionOf(theirs) === "") constrained.add(table)
      this.#add(FEATURES, text, theirs)
      if (constrained.has(/(?:INTO|UPDATE) (t\d+)/.exec(text)?.[1] ?? "")) this.#add(CONSTRAINED_WRITES, text, theirs)
    }
  }

  toString(): string {
    const lines = [...this.counts].map(
      ([name, { used, accepted, withRows }]) =>
        `${[used, accepted, withRows].map((count) => String(count).padStart(10)).join("")} ${name}`,
    )
    return ["      used  accepted with rows", ...lines].join("\n")
  }

  #add(patterns: Readonly<Record<string, RegExp>>, text: string, response: readonly string[]): void {
    for (const [name, count] of this.counts) {
      if (patterns[name]?.test(text) !== true) continue
      count.used++
      if (rejectionOf(response) !== "") continue
      count.accepted++
      if (response.filter((line) => !line.startsWith("warning: ")).length > 1 && !isNotApplied(response))
        count.withRows++
    }
  }
}
