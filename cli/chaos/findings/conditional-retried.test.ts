// Long outages, which cluster-tests/chaos/findings.processes.test.ts would have to wait for.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, onTestFinished, test } from "vitest"
import { REQUEST_FILE } from "../../../node/recording/request-record.ts"
import { analyze } from "./analyze.ts"

const ROW = [{ table: "ks.t", key: "id = 1", cells: [{ row: "", column: "v", value: '"ann"', timestamp: 1 }] }]
const UPDATE = { statement: "UPDATE", fingerprint: "update", consistency: "QUORUM", tested: ["v"] }
const SELECT = { statement: "SELECT", fingerprint: "select", consistency: "SERIAL" }
const REQUESTS: Record<string, object> = {
  applied: { ...UPDATE, writes: ROW, effect: "applied", response: "WriteTimeout" },
  retry: { ...UPDATE, reads: ROW, effect: "none", response: "not applied" },
  failedRetry: { ...UPDATE, response: "Unavailable" },
  read: { ...SELECT, reads: ROW, selected: ["v"], response: "ok" },
  failedRead: { ...SELECT, response: "Unavailable" },
  failedOtherRead: { ...SELECT, fingerprint: "other", response: "Unavailable" },
}

test.each([
  ["applied retry failedRead failedRead read", 0],
  ["applied retry failedRetry failedRetry retry read", 0],
  ["applied retry failedOtherRead failedOtherRead read", 1],
  ["applied retry failedRetry", 1],
])("requests 10 s apart: %s gives %i findings", async (names, count) => {
  const directory = mkdtempSync(join(tmpdir(), "belvedere-"))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const lines = names
    .split(" ")
    .map((name, index) =>
      JSON.stringify({ id: String(index), atMs: index * 1e4, startMicros: index * 1e7, values: [], ...REQUESTS[name] }),
    )
  writeFileSync(join(directory, REQUEST_FILE), lines.join("\n"))
  expect((await analyze([directory])).findings).toHaveLength(count)
})
