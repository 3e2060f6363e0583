import { expect, test } from "vitest"
import { htmlReport } from "./html-report.ts"
import { junitReport } from "./junit-report.ts"
import { type Report, type RunReport, mergeFindings } from "./report.ts"
import { textReport } from "./text-report.ts"

function reportWith(text: string, change: Partial<RunReport> = {}): Report {
  const run: RunReport = {
    seed: 1,
    exitCode: 0,
    startMs: 0,
    endMs: 1000,
    faults: [{ fault: text, startMs: 100, endMs: 600 }],
    events: [{ atMs: 50, text }],
    requests: 5,
    isComplete: true,
    undecided: [],
    earlyViewReads: [],
    errors: [{ atMs: 200, node: "node1", type: "WriteTimeout", statement: text }],
    errorCounts: { WriteTimeout: 1 },
    findings: [
      {
        kind: "stale-read",
        title: "",
        isInferred: true,
        statement: text,
        count: 2,
        example: [{ atMs: 1, text }],
        advice: "",
      },
    ],
    convergence: { state: "converged", repairedMutations: 0, verifiedViews: 0, skippedViews: 0, problems: [] },
    problems: [],
    scheduleFile: text,
    ...change,
  }
  const runs = [run, { ...run, seed: 2 }]
  const findings = mergeFindings(runs)
  return { version: 1, command: [text], profile: "all", exitCode: 0, findings, runs, shrunk: null, replay: text }
}

test("the application's text stays text", () => {
  const report = reportWith('"><script>\u001b[2J')
  expect(htmlReport(report)).not.toContain("<script")
  expect(htmlReport(report)).toContain("&#34;&#62;&#60;script&#62;")
  expect(textReport(report)).not.toContain("\u001b")
})

test("JUnit XML", async () => {
  const report = reportWith('"><a>&\u001b\ud800', { exitCode: 3, problems: ["node2 exited unexpectedly"] })
  await expect(junitReport(report, {})).toMatchFileSnapshot("testdata/report.xml")
})

test.each([
  [false, {}, 0],
  [false, { failOnFindings: true }, 1],
  [false, { failOnInferences: true }, 1],
  [true, { failOnFindings: true }, 0],
  [true, { failOnInferences: true }, 1],
] as const)("a finding with isInferred %s, under %j, gives %i failures", (isInferred, policy, failures) => {
  const report = reportWith("x", { findings: [{ ...reportWith("x").findings[0]!, isInferred }] })
  const xml = junitReport(report, policy)
  expect(xml).toContain(`failures="${failures}" errors="0" skipped="${1 - failures}"`)
  for (const text of [xml, textReport(report), htmlReport(report)]) expect(text.includes("(inferred)")).toBe(isInferred)
})

test.each([textReport, htmlReport])("%o merges the runs' findings, and says when a run proves little", (format) => {
  expect(format(reportWith("x"))).toContain("4 times, with seeds 1, 2")
  expect(format(reportWith("x", { requests: 0 }))).toContain("read and wrote no table")
  expect(format(reportWith("x", { faults: [] }))).toContain("ended before the first fault")
  expect(format(reportWith("x", { isComplete: false }))).toContain("findings may be missing")
  expect(format(reportWith("x", { undecided: [{ statement: "UPDATE hits", count: 3 }] }))).toContain("UPDATE hits")
})
