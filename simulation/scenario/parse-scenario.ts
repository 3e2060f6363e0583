// Parses scenario files, which have one step per line. docs/guides/scenarios.md is the reference for the language.
//
//   cluster nodes=3 copies=3
//   CREATE TABLE ks.t (k int PRIMARY KEY, v int)
//   partition node3
//   eventually node3 QUORUM SELECT v FROM ks.t WHERE k = 1 => error unavailable
//
// The optional `cluster` line sets knobs (simulation settings). A CQL statement begins in upper case, optionally after
// a node's name; all other steps begin in lower case. An indented line continues the one before.
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { FAULT_USAGE, parseDuration, parseFault, splitArgs } from "../../node/faults/fault-parser.ts"
import { consistencyOf } from "../../node/faults/reply-faults.ts"
import { FAULT_FREE_KNOBS, type Knobs, knobsOf } from "../cluster/environment.ts"
import { NODE_VERBS, type NodeVerb } from "../testbeds/testbed.ts"

export interface Statement {
  /** The coordinator's name, or null for the first running node. */
  readonly node: string | null
  readonly consistency: Consistency
  readonly text: string
}

export type Action =
  /**
   * `expected` is the response as text, or another statement that must return the same rows. If it is null, any
   * response but an error passes.
   */
  | { readonly kind: "statement"; readonly statement: Statement; readonly expected: string | Statement | null }
  | { readonly kind: "eventually"; readonly action: Action }
  | { readonly kind: "repeat"; readonly actions: readonly Action[] }
  | { readonly kind: "nodes"; readonly verbs: readonly NodeVerb[]; readonly nodes: readonly string[] }
  | { readonly kind: "nodetool"; readonly verb: string; readonly nodes: readonly string[] }
  | { readonly kind: "fault"; readonly args: readonly string[] }
  | { readonly kind: "load"; readonly workloads: readonly string[] }
  | { readonly kind: "wait"; readonly ms: number }
  | { readonly kind: "add" | "heal" | "check" }

export interface Step {
  /** The line number, starting at 1. */
  readonly line: number
  readonly text: string
  readonly action: Action
}

export interface Scenario {
  readonly knobs: Knobs
  readonly steps: readonly Step[]
}

export class ScenarioSyntaxError extends Error {
  override readonly name = "ScenarioSyntaxError"
}

const TABLE_OPERATIONS = ["flush", "compact", "cleanup"]
const FAULT_VERBS = new Set(FAULT_USAGE.map(([usage]) => usage.split(" ")[0]))
const MAX_REPEATS = 100_000

/** Parses a scenario file. Throws a ScenarioSyntaxError that includes the line number. */
export function parseScenario(source: string): Scenario {
  let knobs = FAULT_FREE_KNOBS
  let nodes = knobs.nodes
  const steps: Step[] = []
  for (const [index, { line, text }] of logicalLines(source).entries()) {
    try {
      if (index === 0 && /^cluster\b/.test(text)) {
        knobs = { ...knobs, ...knobsOf(text.slice("cluster".length)) }
        nodes = knobs.nodes
      } else {
        steps.push({
          line,
          text,
          action: parseAction(
            text,
            Array.from({ length: nodes }, (_, node) => `node${node + 1}`),
          ),
        })
        if (text === "add") nodes++
      }
    } catch (error) {
      throw new ScenarioSyntaxError(`line ${line}: ${(error as Error).message}`)
    }
  }
  if (steps.length === 0) throw new ScenarioSyntaxError("the scenario has no steps")
  const last = steps.findLast(({ action }) => action.kind === "load" || action.kind === "check")
  if (last?.action.kind === "load") throw new ScenarioSyntaxError(`line ${last.line}: no \`check\` follows this load`)
  return { knobs, steps }
}

/** Builds a scenario file from knobs and step lines. Knobs at their default value are omitted, except `nodes`. */
export function scenarioText(knobs: Knobs, lines: readonly string[]): string {
  const unusual = Object.entries(knobs).filter(
    ([name, value]) => name === "nodes" || value !== FAULT_FREE_KNOBS[name as keyof Knobs],
  )
  return [`cluster ${unusual.map(([name, value]) => `${name}=${value}`).join(" ")}`, ...lines, ""].join("\n")
}

function logicalLines(source: string): { line: number; text: string }[] {
  const lines: { line: number; text: string }[] = []
  for (const [index, text] of source.split("\n").entries()) {
    if (/^\s*(#|$)/.test(text)) continue
    const last = lines.at(-1)
    if (last !== undefined && /^\s/.test(text)) last.text += ` ${text.trim()}`
    else lines.push({ line: index + 1, text: text.trim() })
  }
  return lines
}

function parseAction(text: string, names: readonly string[]): Action {
  if (/^(node\d|[A-Z])/.test(text)) return parseExpectation(text, names)
  const [verb = "", ...args] = splitArgs(text)
  const rest = text.slice(verb.length).trim()
  const nodesOf = (list: string): string[] => list.split(",").map((name) => knownNode(name.trim(), names))
  if (FAULT_VERBS.has(verb)) {
    parseFault([verb, ...args], names)
    return { kind: "fault", args: [verb, ...args] }
  }
  switch (verb) {
    case "eventually":
      return { kind: verb, action: parseExpectation(rest, names) }
    case "repeat": {
      const [, count, line = ""] = /^(\d+)\s+(.+)$/.exec(rest) ?? []
      if (!(Number(count) <= MAX_REPEATS)) throw new Error(`expected a count up to ${MAX_REPEATS}, and a statement`)
      const lines = Array.from({ length: Number(count) }, (_, index) => line.replaceAll("$i", String(index + 1)))
      return {
        kind: verb,
        actions: lines.map((each) => (/^eventually\b/.test(each) ? parseAction : parseExpectation)(each, names)),
      }
    }
    case "wait":
      return { kind: verb, ms: parseDuration(rest) }
    case "load":
      if (args.length === 0) throw new Error("expected the name of a workload")
      return { kind: verb, workloads: args }
    case "restart":
      return { kind: "nodes", verbs: ["stop", "start"], nodes: nodesOf(rest) }
    case "add":
    case "heal":
    case "check":
      if (rest !== "") throw new Error(`${verb} takes no arguments`)
      return { kind: verb }
  }
  if (TABLE_OPERATIONS.includes(verb)) return { kind: "nodetool", verb, nodes: nodesOf(rest) }
  const nodeVerb = NODE_VERBS.find((each) => each === verb)
  if (nodeVerb === undefined)
    throw new Error(`unknown step "${verb}" (statements begin in upper case, and \`cluster\` must come first)`)
  return { kind: "nodes", verbs: [nodeVerb], nodes: nodesOf(rest) }
}

function parseExpectation(text: string, names: readonly string[]): Action {
  // Skip any `=>` inside a string literal or a function body.
  const arrow = [...text.matchAll(/'[^']*'|\$\$.*?\$\$|=>/g)].find(([match]) => match === "=>")?.index
  const statement = parseStatement(text.slice(0, arrow).trim(), names)
  if (arrow === undefined) return { kind: "statement", statement, expected: null }
  const expected = text.slice(arrow + 2).trim()
  if (expected === "") throw new Error("expected a result after =>; write `nothing` for no rows")
  return {
    kind: "statement",
    statement,
    expected: /^(\w+\s+){0,2}SELECT\b/.test(expected) ? parseStatement(expected, names) : expected,
  }
}

function parseStatement(line: string, names: readonly string[]): Statement {
  const [, node, first, rest = ""] = /^(?:(node\d+)\s+)?([A-Z_]+)\s+(.+)$/.exec(line) ?? []
  if (first === undefined) throw new Error("expected a statement that begins in upper case")
  const level = consistencyOf(first)
  return {
    node: node === undefined ? null : knownNode(node, names),
    consistency: level ?? CONSISTENCY.quorum,
    text: level === null ? `${first} ${rest}` : rest,
  }
}

function knownNode(name: string, names: readonly string[]): string {
  if (!names.includes(name)) throw new Error(`expected one of ${names.join(", ")}, not "${name}"`)
  return name
}
