// Keeps retired project-specific words out of names, comments and the manual. Each has a standard term in its place.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { parseSync, Visitor } from "rolldown/utils"
import { expect, test } from "vitest"
import { FILES, ROOT } from "./repository.ts"

/** Words that are retired everywhere, each with its replacement. */
const RETIRED: readonly (readonly [RegExp, string])[] = [
  [/\b(patience|patient)\b/, "timeout"],
  [/\b(untold|teller)\b/, "unsent, sender"],
  [/\b(owes?|owed|discharged?|debtor)\b/, "pending, complete"],
  [/\b(calm|stir)\b/, "idle, markActive"],
  [/\bwithheld\b/, "deferred"],
  [/\bvoided\b/, "truncated"],
  [/\bshipments?\b/, "backfill batch"],
  [/\b(mends?|mended)\b/, "repair"],
  [/\bpulse\b/, "heartbeat"],
  [/\b(latecomers?|newcomers?)\b/, "purge conflict, newer source, joining node"],
  [/\bcanvass\w*/, "pre-vote, pre-candidate"],
  [/\bstrangers?\b/, "unauthenticated"],
  [/\baskers?\b/, "requester"],
  [/\b(whoever|anew)\b/, "the name of the actor; restart"],
]

/** Words that are ordinary English in a sentence, but retired in identifiers and file names. */
const RETIRED_IN_NAMES: readonly (readonly [RegExp, string])[] = [
  [/\bfigures?\b/, "stats, partial aggregate"],
  [/\bshares?\b/, "chunk, task, quota, fraction"],
  [/\b(tells?|told)\b/, "send, notify"],
  [/\b(pace[drs]?)\b/, "rate limiter, throttle"],
  [/\bgoes on\b/, "shouldContinue"],
  [/\bbeats?\b/, "tick, heartbeat"],
  [/\b(offers?|offered|trial)\b/, "fast path, pre-vote"],
  [/\blone\b/, "single-replica"],
  [/^(most|least) (?!recent)/, "max, min"],
]

/** Serialized property names, which are part of a format, with the files that may use them. */
const SERIALIZED: Readonly<Record<string, RegExp>> = {
  dropShare: /^(cli\/local|console|node\/faults|runtime|simulation)\//,
  figures: /^(cli\/(chaos|local)|console|cluster-tests\/local-cluster)\//,
  isTrial: /^node\/raft\//,
  leastUnsettled: /^coordinator\/views\//,
  mended: /^coordinator\/views\/scrub\//,
  shares: /^(coordinator\/(cluster|views\/jobs)|node\/metrics)\//,
  untold: /^(coordinator\/views|cluster-tests\/replication)\//,
  withheld: /^storage\//,
}

function retiredIn(text: string, words: typeof RETIRED): string[] {
  const spaced = text.replaceAll(/(?<=[a-z\d])(?=[A-Z])|_/g, " ").toLowerCase()
  return words.flatMap(([pattern, replacement]) => {
    const found = pattern.exec(spaced)?.[0]
    return found === undefined ? [] : [`"${found.trim()}": use ${replacement}`]
  })
}

/** Code spans and quotations may cite a serialized name or a program's output. */
const prose = (text: string): string => text.replaceAll(/```[^]*?```|`[^`]*`|"[^"\n]*"/g, "")

function problemsOf(file: string, text: string): string[] {
  const names = new Set([file.split("/").at(-1) ?? ""])
  const sentences = file.endsWith(".md") ? [text] : []
  if (!file.endsWith(".md")) {
    const { program, comments } = parseSync(file, text)
    const add = ({ name }: { name: string }): void => void names.add(name)
    new Visitor({ Identifier: add, PrivateIdentifier: add }).visit(program)
    for (const { value } of comments) sentences.push(value)
  }
  return [
    ...[...names]
      .filter((name) => !(Object.hasOwn(SERIALIZED, name) && SERIALIZED[name]?.test(file)))
      .flatMap((name) => retiredIn(name, [...RETIRED, ...RETIRED_IN_NAMES]).map((advice) => `${name} has ${advice}`)),
    ...sentences.flatMap((sentence) => retiredIn(prose(sentence), RETIRED)),
  ].map((problem) => `${file}: ${problem}`)
}

test("a retired word is reported with its replacement, unless it is a serialized name in its own folder", () => {
  expect(problemsOf("a.ts", "// It is owed.\nclass A { #patienceMs = MOST_MS; shared = 'owed' }")).toEqual([
    'a.ts: patienceMs has "patience": use timeout',
    'a.ts: MOST_MS has "most": use max, min',
    'a.ts: "owed": use pending, complete',
  ])
  expect(problemsOf("node/raft/a.ts", "vote.isTrial")).toEqual([])
  expect(problemsOf("cql/a.ts", "vote.isTrial")).toHaveLength(1)
})

test("names, comments and pages have no retired words", () => {
  const files = FILES.filter(
    (file) => /\.(ts|mjs|md)$/.test(file) && file !== "cluster-tests/checks/vocabulary.test.ts",
  )
  expect(files.flatMap((file) => problemsOf(file, readFileSync(join(ROOT, file), "utf8")))).toEqual([])
})
