// The report as JUnit XML, for CI servers. Each run is a suite with a case for the command, one for the cluster and one
// for each finding. A finding is a failure if it would set the exit code, and is otherwise skipped.
import type { Finding } from "../findings/analyze.ts"
import { type Markup, markup } from "./markup.ts"
import { type FailurePolicy, type Report, type RunReport, hasClusterFailed, isFailure } from "./report.ts"
import { findingLines } from "./text-report.ts"
import { convergenceText, runSummary, warningsOf } from "./wording.ts"

/** XML 1.0 cannot represent most of these, even as references. */
const INVALID_CHARACTERS = /(?![\t\n\r])[\p{Cc}\p{Cs}\uFFFE\uFFFF]/gu

interface Case {
  readonly name: string
  readonly result: "failure" | "error" | "skipped" | null
  readonly lines: readonly string[]
}

export function junitReport(report: Report, policy: FailurePolicy): string {
  return markup`<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="belvedere chaos">
${report.runs.map((run, index) => suite(`run ${index + 1}, seed ${run.seed}`, run, report, policy))}</testsuites>
`.source.replaceAll(INVALID_CHARACTERS, "\uFFFD")
}

function suite(name: string, run: RunReport, report: Report, policy: FailurePolicy): Markup {
  const findingCase = (finding: Finding): Case => ({
    name: `${finding.kind}: ${finding.statement}`,
    result: isFailure(finding, policy) ? "failure" : "skipped",
    lines: findingLines({ ...finding, seeds: [run.seed] }),
  })
  const cases: Case[] = [
    { name: "command", result: run.exitCode === 0 ? null : "failure", lines: [`Exit code ${run.exitCode}`] },
    {
      name: "cluster",
      result: hasClusterFailed(run) ? "error" : null,
      lines: [...run.problems, convergenceText(run.convergence)],
    },
    ...run.findings.map(findingCase),
  ]
  const count = (result: Case["result"]): number => cases.filter((each) => each.result === result).length
  return markup`  <testsuite name="${name}" time="${(run.endMs - run.startMs) / 1000}" tests="${cases.length}"
    failures="${count("failure")}" errors="${count("error")}" skipped="${count("skipped")}">
${cases.map(testCase)}    <system-out>${[runSummary(run), ...warningsOf(run, report)].join("\n")}</system-out>
  </testsuite>
`
}

function testCase({ name, result, lines }: Case): Markup {
  const body = result === null ? "" : markup`<${result} message="${lines[0] ?? ""}">${lines.join("\n")}</${result}>`
  return markup`    <testcase classname="belvedere.chaos" name="${name}">${body}</testcase>\n`
}
