// Reads and writes CQL golden files. A file is a list of cases separated by blank lines:
//
//   # Why the case exists.
//   cql node=2 page=10
//   INSERT INTO t (k) VALUES (1);
//   SELECT * FROM t
//   ----
//   ok
//   k int
//   1
//
// 1. A case consists of a command with arguments, its input, the divider ----, and the expected output.
// 2. The input of `cql` is a list of statements. Each ends with a semicolon at the end of a line, except that a batch
//    extends to its APPLY BATCH. Their expected outputs are concatenated.
// 3. A file that starts with `cluster nodes=3 rf=3` runs only on such a cluster; other files run on any cluster. Adding
//    `logins` to that line enables authentication and authorisation.
// 4. A file that starts with `extensions`, alone or on the `cluster` line, uses views that Cassandra rejects, and is
//    not run against Cassandra.
// 5. A file that starts with `dialect name=cassandra-6`, or has `dialect=cassandra-6` on its `cluster` or `extensions`
//    line, runs in that dialect.
import { readFileSync, readdirSync, writeFileSync } from "node:fs"
import { type DialectName, dialectNamed } from "../../data/schema/dialect.ts"

export interface GoldenCase {
  /** The leading # lines, each with its line feed. */
  readonly comment: string
  readonly command: string
  readonly arguments: ReadonlyMap<string, string>
  /** The command and its arguments, exactly as written in the file. */
  readonly head: string
  readonly input: string
  readonly expected: string
  /** The line number of the command, counted from 1. */
  readonly line: number
}

export interface GoldenFile {
  readonly name: string
  readonly url: URL
  readonly cases: readonly GoldenCase[]
  /** The cluster that the file requires, or null if it runs on any. */
  readonly cluster: { readonly nodes: number; readonly replicationFactor: number; readonly logins: boolean } | null
  readonly hasViewExtensions: boolean
  readonly dialect: DialectName
}

const FOLDER = new URL("./", import.meta.url)

export function goldenFiles(): GoldenFile[] {
  return readdirSync(FOLDER)
    .filter((name) => name.endsWith(".txt"))
    .toSorted()
    .map((name) => readGoldenFile(name))
}

function readGoldenFile(name: string): GoldenFile {
  const url = new URL(name, FOLDER)
  const cases: GoldenCase[] = []
  let line = 1
  for (const block of readFileSync(url, "utf8").split(/\n\n+/)) {
    if (block.trim() !== "") cases.push(parseCase(block.replace(/\n$/, ""), name, line))
    line += block.split("\n").length + 1
  }
  const first = cases[0]
  const cluster =
    first?.command === "cluster"
      ? {
          nodes: numberOf(first, "nodes", 1),
          replicationFactor: numberOf(first, "rf", 1),
          logins: first.arguments.has("logins"),
        }
      : null
  const dialect = dialectNamed(first?.arguments.get(first.command === "dialect" ? "name" : "dialect")).name
  return {
    name,
    url,
    cases,
    cluster,
    dialect,
    hasViewExtensions: first?.head.split(" ").includes("extensions") === true,
  }
}

function parseCase(block: string, file: string, firstLine: number): GoldenCase {
  const lines = block.split("\n")
  const commentCount = lines.findIndex((text) => !text.startsWith("#"))
  if (commentCount < 0)
    return { comment: block, command: "", arguments: new Map(), head: "", input: "", expected: "", line: firstLine }
  const head = lines[commentCount] as string
  const divider = lines.indexOf("----")
  if (divider < 0) throw new Error(`${file}:${firstLine}: a case without ----`)
  const [command, ...args] = head.split(/ +/) as [string, ...string[]]
  return {
    comment: lines
      .slice(0, commentCount)
      .map((text) => text + "\n")
      .join(""),
    command,
    arguments: new Map(
      args.map((arg) => (arg.includes("=") ? (arg.split(/=(.*)/s).slice(0, 2) as [string, string]) : [arg, ""])),
    ),
    head,
    input: lines.slice(commentCount + 1, divider).join("\n"),
    expected: lines.slice(divider + 1).join("\n"),
    line: firstLine + commentCount,
  }
}

export function numberOf({ arguments: given }: GoldenCase, name: string, usual: number): number {
  return given.has(name) ? Number(given.get(name)) : usual
}

export function writeGoldenFile(file: GoldenFile, outputs: readonly string[]): void {
  const blocks = file.cases.map((one, index) => {
    if (one.command === "") return one.comment
    return [
      one.comment + one.head,
      ...(one.input === "" ? [] : [one.input]),
      "----",
      ...(outputs[index] === "" ? [] : [outputs[index]]),
    ].join("\n")
  })
  writeFileSync(file.url, blocks.join("\n\n") + "\n")
}

/** Splits the input of a case into statements. */
export function statementsOf(input: string): string[] {
  const statements: string[] = []
  let lines: string[] = []
  for (const line of input.split("\n")) {
    lines.push(line)
    const text = lines.join("\n")
    if (!line.endsWith(";") || (/^BEGIN\b/i.test(text) && !/(APPLY BATCH|COMMIT TRANSACTION);$/i.test(text))) continue
    statements.push(text.slice(0, -1))
    lines = []
  }
  if (lines.length > 0) statements.push(lines.join("\n"))
  return statements
}
