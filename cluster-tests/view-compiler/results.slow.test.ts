// Compares the rows of the generated views with a recording, after the build and after changes. A sample is tested,
// or all views with ALL_VIEWS=1, which takes minutes. dump-results.ts prints the rows behind the hashes.
import { expect, test } from "vitest"
import { generatedDefinitions } from "./definitions.ts"
import { IS_UPDATING, readRecording, shortHash, writeRecording } from "./recording.ts"
import { type Result, resultsOf } from "./results.ts"
import { everyNth } from "../tiers/sample.ts"

const RECORDING = "results.txt"
const VIEWS_PER_TEST = 120

function lineOf({ index, text, error, failure, built, changed }: Result): string {
  if (failure !== undefined) throw new Error(`Definition ${index} fails: ${text}\n${failure}`)
  if (built === undefined || changed === undefined) return `${index} ${error}`
  return `${index} columns=${shortHash(built.columns)} built=${shortHash(built.rows)} changed=${shortHash(changed.rows)}`
}

// Refused definitions are not recorded here, but by definitions.slow.test.ts.
if (IS_UPDATING) {
  const lines: string[] = []
  for await (const result of resultsOf([...generatedDefinitions().keys()]))
    if (result.error === undefined) lines.push(lineOf(result))
  writeRecording(RECORDING, lines)
}

const RECORDED = readRecording(RECORDING)
const FULL_RUN = RECORDED.filter((_, at) => at % 15 === 0)
const CHOSEN = process.env["ALL_VIEWS"] === "1" ? RECORDED : everyNth(FULL_RUN, 6)
const STARTS = [...CHOSEN.keys()].filter((at) => at % VIEWS_PER_TEST === 0)

test.for(STARTS)("views return the recorded rows, from number %i of the sample", async (start) => {
  const recorded = new Map(CHOSEN.slice(start, start + VIEWS_PER_TEST).map((line) => [parseInt(line), line]))
  const differences: object[] = []
  for await (const result of resultsOf([...recorded.keys()])) {
    const found = lineOf(result)
    if (found !== recorded.get(result.index))
      differences.push({ text: result.text, recorded: recorded.get(result.index), found })
  }
  expect(differences).toEqual([])
})
