// Parses scenario files, which have one step per line. docs/guides/scenarios.md is the reference for the language.
//
//   cluster nodes=3 copies=3
//   CREATE TABLE ks.t (k int PRIMARY KEY, v int)
//   partition node3
//   eventually node3 QUORUM SELECT v FROM ks.t WHERE k = 1 => error unavailable
//
// The optional `cluster` line sets knobs (simulation settings). Any line that does not begin with the verb of a step
// is a CQL statement. Letter case matters only in CQL strings, quoted names and paths. logical-lines.ts handles
// comments and continuation lines.
import { CONSISTENCY, type Consistency } from "../../cql/errors.ts"
import { FAULT_USAGE, parseDuration, parseFault, splitArgs } from "../../node/faults/fault-parser.ts"
import { type NamedNode, allNames } from "../../node/faults/node-names.ts"
import { consistencyOf } from "../../node/faults/reply-rule.ts"
import { namedNodes } from "../../node/members/local-layout.ts"
import { FAULT_FREE_KNOBS, type Knobs, knobsOf, layoutOfKnobs } from "../cluster/environment.ts"
import { NODE_VERBS, type NodeVerb } from "../testbeds/testbed.ts"
import { logicalLines } from "./logical-lines.ts"
import { type Tolerate, parseTolerate } from "./parse-tolerate.ts"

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
  /** Here and below, `nodes` may also name data centres. */
  | { readonly kind: "nodes"; readonly verbs: readonly NodeVerb[]; readonly nodes: readonly string[] }
  | { readonly kind: "nodetool"; readonly verb: string; readonly nodes: readonly string[] }
  | { readonly kind: "fault"; readonly args: readonly string[] }
  | { readonly kind: "load"; readonly workloads: readonly string[] }
  | ({ readonly kind: "tolerate" } & Tolerate)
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
const OTHER_VERBS = ["cluster", "wait", "load", "restart", "add", "heal", "check", "tolerate"]
const STEP_VERBS = new Set([...FAULT_VERBS, ...TABLE_OPERATIONS, ...NODE_VERBS, ...OTHER_VERBS])
const STATEMENT_VERB =
  /^(select|insert|update|delete|begin|create|alter|truncate|use|grant|revoke|list|desc|describe|explain)$/
const DROP_TARGET =
  /^(keyspace|schema|table|columnfamily|materialized|index|type|function|aggregate|trigger|role|user|identity)$/i
const VERBATIM_OPTION = /^--(table|statement|path|error|consistency)$/i
const MAX_REPEATS = 100_000

/** Parses a scenario file. Throws a ScenarioSyntaxError that includes the line number. */
export function parseScenario(source: string): Scenario {
  let knobs = FAULT_FREE_KNOBS
  let nodes = knobs.nodes
  const steps: Step[] = []
  for (const [index, { line, text }] of logicalLines(source).entries()) {
    try {
      if (index === 0 && /^cluster\b/i.test(text)) {
        knobs = { ...knobs, ...parseKnobs(text.slice("cluster".length)) }
        nodes = knobs.nodes
      } else {
        steps.push({
          line,
          text,
          action: parseAction(text, namedNodes(layoutOfKnobs(knobs), nodes)),
        })
        if (text.toLowerCase() === "add") nodes++
      }
    } catch (error) {
      throw new ScenarioSyntaxError(`line ${line}: ${(error as Error).message}`)
    }
  }
  if (steps.length === 0) throw new ScenarioSyntaxError("the scenario has no steps")
  const phases = steps.filter(({ action }) => ["load", "check", "tolerate"].includes(action.kind))
  const idle = phases.find(({ action }, at) => action.kind === "tolerate" && phases[at - 1]?.action.kind !== "load")
  if (idle !== undefined) throw new ScenarioSyntaxError(`line ${idle.line}: \`tolerate\` needs a running \`load\``)
  const last = phases.at(-1)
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

/** Parses the settings of the `cluster` line. */
function parseKnobs(text: string): Partial<Knobs> {
  const names = Object.keys(FAULT_FREE_KNOBS)
  const settings = text
    .replaceAll(/\s*=\s*/g, "=")
    .split(/[\s,]+/)
    .map((setting) => {
      const [name = "", ...value] = setting.toLowerCase().split("=")
      const known = names.find((each) => each.toLowerCase() === name)
      return known === undefined ? setting : [known, ...value].join("=")
    })
  return knobsOf(settings.join(" "))
}

function isStatement(text: string): boolean {
  const [, word = "", next = ""] = /^(\S*)\s*(\S*)/.exec(text) ?? []
  const verb = word.toLowerCase()
  if (verb === "eventually" || verb === "repeat") return false
  // `wait` and `drop` are both steps and statements.
  if (verb === "wait" && next.toLowerCase() === "for") return true
  if (verb === "drop") return DROP_TARGET.test(next) || (word === "DROP" && !/^\d.*%$/.test(next))
  // An unknown word in upper case goes to the node, so that a scenario can expect a syntax error.
  const isUpperCase = /^[A-Z_]+$/.test(word)
  if (STEP_VERBS.has(verb)) return isUpperCase && arrowIn(text) !== undefined
  return isUpperCase || /^node\d/.test(verb) || STATEMENT_VERB.test(verb) || consistencyOf(verb) !== null
}

/** Returns a fault's arguments as `belvedere fault` takes them. Only the values of some options keep their case. */
function faultArgs(verb: string, rest: string): string[] {
  const args = splitArgs(verb === "partition" ? rest.replaceAll(/\s*,\s*/g, ",") : rest)
  return args.map((arg, index) => {
    if (VERBATIM_OPTION.test(args[index - 1] ?? "")) return arg
    const [name = ""] = arg.split("=")
    return VERBATIM_OPTION.test(name) ? name.toLowerCase() + arg.slice(name.length) : arg.toLowerCase()
  })
}

/** Returns the names of built-in workloads in lower case, and the paths of modules as they are. */
function workloadNames(args: readonly string[]): string[] {
  return args
    .flatMap((arg) => (/^[\w,-]+$/.test(arg) ? arg.toLowerCase().split(",") : [arg.replace(/,$/, "")]))
    .filter((name) => name !== "")
}

function parseAction(text: string, nodes: readonly NamedNode[]): Action {
  if (isStatement(text)) return parseExpectation(text, nodes)
  const [word = "", ...args] = splitArgs(text)
  const verb = word.toLowerCase()
  const rest = text.slice(word.length).trim()
  const nodesOf = (list: string): string[] => list.split(",").map((name) => knownName(name.trim(), allNames(nodes)))
  if (FAULT_VERBS.has(verb)) {
    const fault = [verb, ...faultArgs(verb, rest)]
    parseFault(fault, nodes)
    return { kind: "fault", args: fault }
  }
  switch (verb) {
    case "eventually":
      return { kind: verb, action: parseExpectation(rest, nodes) }
    case "repeat": {
      const [, count, line = ""] = /^(\d+)\s+(.+)$/s.exec(rest) ?? []
      if (!(Number(count) <= MAX_REPEATS)) throw new Error(`expected a count up to ${MAX_REPEATS}, and a statement`)
      const lines = Array.from({ length: Number(count) }, (_, index) => line.replaceAll("$i", String(index + 1)))
      return {
        kind: verb,
        actions: lines.map((each) => (/^eventually\b/i.test(each) ? parseAction : parseExpectation)(each, nodes)),
      }
    }
    case "wait":
      return { kind: verb, ms: parseDuration(rest.toLowerCase()) }
    case "load":
      if (workloadNames(args).length === 0) throw new Error("expected the name of a workload")
      return { kind: verb, workloads: workloadNames(args) }
    case "tolerate":
      return { kind: verb, ...parseTolerate(rest, nodesOf) }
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
    throw new Error(`unknown step "${word}" (indent a line that continues the one before; \`cluster\` must come first)`)
  return { kind: "nodes", verbs: [nodeVerb], nodes: nodesOf(rest) }
}

/** Returns the index of the `=>` that precedes the expected result, skipping string literals and function bodies. */
function arrowIn(text: string): number | undefined {
  return [...text.matchAll(/'[^']*'|\$\$.*?\$\$|=>/g)].find(([match]) => match === "=>")?.index
}

function parseExpectation(text: string, nodes: readonly NamedNode[]): Action {
  const arrow = arrowIn(text)
  const statement = parseStatement(text.slice(0, arrow).trim(), nodes)
  if (arrow === undefined) return { kind: "statement", statement, expected: null }
  const expected = text.slice(arrow + 2).trim()
  if (expected === "") throw new Error("expected a result after =>; write `nothing` for no rows")
  return {
    kind: "statement",
    statement,
    expected: /^(?!error\b)(\w+\s+){0,2}SELECT\b/i.test(expected) ? parseStatement(expected, nodes) : expected,
  }
}

function parseStatement(line: string, nodes: readonly NamedNode[]): Statement {
  const [, node, first, rest = ""] = /^(?:(node\d+)\s+)?([A-Z_]+)\s+(.+)$/is.exec(line) ?? []
  if (first === undefined) throw new Error("expected a statement")
  const level = consistencyOf(first)
  return {
    node:
      node === undefined
        ? null
        : knownName(
            node,
            nodes.map(({ name }) => name),
          ),
    consistency: level ?? CONSISTENCY.quorum,
    text: level === null ? `${first} ${rest}` : rest,
  }
}

function knownName(name: string, names: readonly string[]): string {
  const known = name.toLowerCase()
  if (!names.includes(known)) throw new Error(`expected one of ${names.join(", ")}, not "${name}"`)
  return known
}
