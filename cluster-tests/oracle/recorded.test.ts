// Replays generated statements of every kind and compares the results with those recorded from a real Cassandra (see
// recording.ts).
import { readFileSync } from "node:fs"
import { expect, test } from "vitest"
import { compareWith } from "./differential.ts"
import { NAMES, nameOfDifference } from "./named-differences.ts"
import { readRecording } from "./recording.ts"

const worlds = readRecording()

test("the recording has statements of every kind", () => {
  const texts = worlds
    .flatMap(({ transcript }) => transcript)
    .flatMap(({ answers }) => answers.flatMap(({ question }) => question.requests.map(({ text }) => text)))
  expect(texts.length).toBeGreaterThan(1000)
  for (const word of [
    "CREATE TABLE",
    "CREATE INDEX",
    "CREATE MATERIALIZED VIEW",
    "ALTER TABLE",
    "INSERT INTO",
    "UPDATE",
    "DELETE",
    "BEGIN",
    "SELECT JSON",
    "SELECT DISTINCT",
    "GROUP BY",
    "ALLOW FILTERING",
    " IF ",
  ]) {
    expect(
      texts.some((text) => text.includes(word)),
      word,
    ).toBe(true)
  }
})

test("every known difference that the comparison accepts is listed in COMPAT.md", () => {
  const listed = readFileSync(new URL("../../COMPAT.md", import.meta.url), "utf8")
  expect(NAMES.filter((name) => !listed.includes(`\n| \`${name}\` |`))).toEqual([])
})

test("results match those recorded from Cassandra", async () => {
  for (const { seed, transcript } of worlds) {
    const compared = await compareWith(transcript, seed, 1)
    for (const difference of compared.flatMap(({ differences }) => differences)) {
      if (nameOfDifference(difference) === null)
        expect(difference.ours, `seed ${seed}: ${difference.statement}`).toEqual(difference.theirs)
    }
    expect(compared.length).toBe(transcript.length)
  }
}, 60_000)
