// What Cassandra has answered, written down: a gzipped file with a line of JSON for each world (`zcat` shows it). Statements are in
// it, so that it holds whatever becomes of the generator.
//
// Written anew with:  node cluster-tests/oracle/generated.ts --seed 1001 --statements 1600 --quick --record
import { readFileSync, writeFileSync } from "node:fs"
import { gunzipSync, gzipSync } from "node:zlib"
import type { Entry } from "./transcript.ts"

const FILE = new URL("recorded.jsonl.gz", import.meta.url)

export interface RecordedWorld {
  readonly seed: number
  readonly transcript: readonly Entry[]
}

/** Bound values are hexadecimal there; 0: unset. */
export function writeRecording(worlds: readonly RecordedWorld[]): void {
  const withText = (key: string, value: unknown): unknown =>
    key === "values"
      ? (value as (Buffer | null | undefined)[]).map((bytes) =>
          bytes === undefined ? 0 : (bytes?.toString("hex") ?? null),
        )
      : value
  writeFileSync(FILE, gzipSync(worlds.map((world) => JSON.stringify(world, withText)).join("\n"), { level: 9 }))
}

export function readRecording(): readonly RecordedWorld[] {
  const withBytes = (key: string, value: unknown): unknown =>
    key === "values"
      ? (value as (string | null | 0)[]).map((text) =>
          text === 0 ? undefined : text === null ? null : Buffer.from(text, "hex"),
        )
      : value
  return gunzipSync(readFileSync(FILE))
    .toString()
    .split("\n")
    .map((line) => JSON.parse(line, withBytes) as RecordedWorld)
}
