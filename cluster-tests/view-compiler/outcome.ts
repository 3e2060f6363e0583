// What the compiler makes of a view's definition. It is reached only through the parser and the entry points of schema
// statements and DESCRIBE, so that this folder does not change with its design.
import { tableElement } from "../../cql/describe/describe-elements.ts"
import { RequestError } from "../../cql/errors.ts"
import { SchemaSandbox } from "../../cql/schema/testing-schema.ts"
import { canonicalJson } from "../../data/support/canonical-json.ts"
import type { SchemaDescriptor, TableDescriptor } from "../../data/schema/schema.ts"
import type { Definition } from "./definitions.ts"
import { CREATE_KEYSPACE, TABLES, namedViewsOf } from "./sample-schema.ts"

export type Outcome =
  | { readonly error: string }
  | {
      /** The tables that the statement added or changed, by id, without UUIDs and default options. */
      readonly descriptors: readonly object[]
      /** Without default options. */
      readonly describe: string
      /** The lines that WITH INTERNALS adds, other than the UUID. */
      readonly internals: readonly string[]
      readonly warnings: readonly string[]
    }

/** Above the ids of all named views, so that the number of their parts does not shift a definition's ids. */
const FIRST_ID = 2000

const schemas = new Map<string, SchemaDescriptor>()
const DEFAULTS = defaultOptions()

export function newSandbox(hasViewExtensions: boolean): SchemaSandbox {
  const sandbox = new SchemaSandbox()
  sandbox.functions = { ...sandbox.functions, hasViewExtensions, hasColumnMasks: true }
  return sandbox
}

/** Compiles a generated definition against the sample tables and the named views that it needs. */
export function generatedOutcome(definition: Definition): Outcome {
  return outcomeOf(sandboxFor(definition), definition.text)
}

export function sandboxFor({ text, hasExtensions }: Definition): SchemaSandbox {
  const sandbox = newSandbox(hasExtensions)
  sandbox.descriptor = { ...schemaWith(namedViewsOf(text).map(({ create }) => create)), nextTableId: FIRST_ID }
  return sandbox
}

/** Runs CREATE MATERIALIZED VIEW. An error other than a RequestError is a bug, and is marked as one. */
export function outcomeOf(sandbox: SchemaSandbox, text: string): Outcome {
  const before = new Map(tablesOf(sandbox.descriptor).map((table) => [table.id, table]))
  try {
    const { event, warnings } = sandbox.run(text)
    const descriptors = tablesOf(sandbox.descriptor)
      .filter((table) => table !== before.get(table.id) && canonicalJson(table) !== canonicalJson(before.get(table.id)))
      .toSorted((a, b) => a.id - b.id)
      .map(comparable)
    const [plain, full] = event === null ? [[], []] : described(sandbox, event.keyspace, event.name!)
    const describe = plain.filter((line) => !DEFAULTS.lines.has(optionOf(line))).join("\n")
    const shown = new Set(plain.map(optionOf))
    const internals = full.filter((line) => !shown.has(optionOf(line)) && !optionOf(line).startsWith("ID = "))
    return { descriptors, describe, internals, warnings }
  } catch (error) {
    if (!(error instanceof RequestError)) return { error: `BUG: ${String(error)}` }
    return { error: `0x${error.code.toString(16)}: ${error.message}` }
  }
}

function schemaWith(views: readonly string[]): SchemaDescriptor {
  const key = views.join(";")
  if (!schemas.has(key)) {
    const sandbox = newSandbox(true)
    if (views.length > 0) sandbox.descriptor = schemaWith(views.slice(0, -1))
    const statements = views.length > 0 ? views.slice(-1) : [CREATE_KEYSPACE, ...TABLES.map(({ create }) => create)]
    for (const statement of statements) sandbox.run(statement)
    schemas.set(key, sandbox.descriptor)
  }
  return schemas.get(key)!
}

function tablesOf({ keyspaces }: SchemaDescriptor): TableDescriptor[] {
  return keyspaces.flatMap(({ tables }) => tables)
}

function comparable(table: TableDescriptor): object {
  const options = Object.entries(table.options).filter((option) => !DEFAULTS.options.has(canonicalJson(option)))
  return JSON.parse(canonicalJson({ ...table, uuid: undefined, options: Object.fromEntries(options) })) as object
}

/** The lines of DESCRIBE, without and with internals. */
function described(sandbox: SchemaSandbox, keyspaceName: string, name: string): [string[], string[]] {
  const keyspace = sandbox.schema.keyspaces.get(keyspaceName)!
  const element = tableElement(keyspace, keyspace.tables.get(name)!)
  return [element.text(false).split("\n"), element.text(true).split("\n")]
}

function optionOf(line: string): string {
  return line.replace(/^\s*(WITH|AND) |;$/g, "")
}

function defaultOptions(): { options: ReadonlySet<string>; lines: ReadonlySet<string> } {
  const sandbox = newSandbox(false)
  sandbox.descriptor = schemaWith([])
  const [lines] = described(sandbox, "ks", "o")
  return {
    options: new Set(Object.entries(sandbox.table("o").options).map(canonicalJson)),
    lines: new Set(
      lines.filter((line) => /^(\) WITH|\s+AND) /.test(line)).map((line) => optionOf(line.replace(/^\)/, ""))),
    ),
  }
}
