import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, onTestFinished, test } from "vitest"
import { REQUEST_FILE } from "../../../node/recording/request-record.ts"
import { analyze } from "./analyze.ts"

test.each([
  ["WriteTimeout ok", false],
  ["WriteTimeout WriteTimeout WriteTimeout", true],
])("equal appends with the responses %s: the retry is inferred: %s", async (responses, isInferred) => {
  const directory = mkdtempSync(join(tmpdir(), "belvedere-"))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const append = { statement: "UPDATE", fingerprint: "append", consistency: "QUORUM", values: [], effect: "applied" }
  const lines = responses.split(" ").map((response, n) => {
    const cells = [{ row: "", column: "l", path: `${n}`, value: "1", timestamp: n }]
    const writes = [{ table: "ks.t", key: "id = 1", cells }]
    return JSON.stringify({ ...append, id: `${n}`, atMs: n, startMicros: n * 1000, response, writes })
  })
  writeFileSync(join(directory, REQUEST_FILE), lines.join("\n"))
  expect((await analyze([directory])).findings).toMatchObject([{ kind: "applied-twice", isInferred }])
})
