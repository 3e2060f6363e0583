// Reads a schema in CQL, as snapshots, Medusa and DESCRIBE write it. A table's ALTER statements, which record its dropped
// columns, are folded into its CREATE TABLE, so that every resulting statement can be repeated.
import type { TableName } from "../../../cql/language/ast-dml.ts"
import type { AlterTableStatement, CreateTableStatement, Property } from "../../../cql/language/ast-schema.ts"
import type { Statement } from "../../../cql/language/ast.ts"
import { parseStatement } from "../../../cql/language/parse.ts"
import { splitStatements } from "../../../cql/language/split-statements.ts"
import { type TextMap, displayName } from "../../import/cql-text.ts"
import {
  type Definition,
  type Definitions,
  type SchemaTarget,
  keyspaceDefinition,
  noDefinitions,
} from "./definitions.ts"
import { repairScript } from "./repair-script.ts"
import { columnTexts, optionsOf, tableText, viewText } from "./table-text.ts"

const QUALIFIER = /^(?:CREATE|ALTER)\s[\w\s"]*?(?:"(\w+)"|(\w+))\./i
const CREATE = /^CREATE\s+(?:OR\s+REPLACE\s+)?((?:CUSTOM\s+)?\w+)(?:\s+IF\s+NOT\s+EXISTS)?/i

interface TableDraft {
  readonly keyspace: string
  readonly statement: CreateTableStatement
  readonly columns: Map<string, string>
}

export function readScript(script: string, target: SchemaTarget): Definitions {
  const { statements, rest } = splitStatements(`${repairScript(script)}\n;`)
  if (rest.trim() !== "") throw new Error("the last statement is incomplete")
  const reader = new ScriptReader(target)
  for (const text of statements) if (text.trim() !== "") reader.add(text.trim())
  return reader.finish()
}

class ScriptReader {
  readonly #target: SchemaTarget
  readonly #result = noDefinitions()
  readonly #drafts = new Map<string, TableDraft>()
  #keyspace: string | null = null

  constructor(target: SchemaTarget) {
    this.#target = target
  }

  add(text: string): void {
    try {
      this.#add(parseStatement(text), text)
    } catch (error) {
      // Some of Cassandra's own tables have no valid CQL.
      const [, exact, folded] = QUALIFIER.exec(text) ?? []
      const keyspace = exact ?? folded?.toLowerCase()
      if (keyspace === undefined || this.#target.wants(keyspace))
        throw new Error(`${(error as Error).message}, in: ${text.split("\n", 1)[0]}`)
    }
  }

  finish(): Definitions {
    for (const [name, { keyspace, statement, columns }] of this.#drafts)
      this.#result.elements.push({ kind: "table", keyspace, name, ...tableText(keyspace, statement, columns) })
    return this.#result
  }

  #add(statement: Statement, text: string): void {
    const { elements, notes } = this.#result
    const repeatable = (kind: Definition["kind"], name: TableName): void =>
      void elements.push({
        kind,
        ...this.#named(name),
        text: text.replace(CREATE, "CREATE $1 IF NOT EXISTS"),
        notes: [],
      })
    if (statement.kind === "use") this.#keyspace = statement.keyspace
    else if (statement.kind === "createKeyspace") {
      const { replication = {}, durable_writes: durable } = optionsOf(statement.properties)
      const isDurable = String(durable).toLowerCase() !== "false"
      this.#result.replication.set(statement.keyspace, replication as TextMap)
      elements.push(keyspaceDefinition(statement.keyspace, replication as TextMap, isDurable, this.#target))
    } else if (statement.kind === "createTable") {
      const { keyspace, name } = this.#declare(statement.table, statement.properties)
      this.#drafts.set(name, { keyspace, statement, columns: columnTexts(text, "(") })
    } else if (statement.kind === "createView") {
      const named = this.#declare(statement.view, statement.properties)
      elements.push({ kind: "view", ...named, ...viewText(named.keyspace, statement) })
    } else if (statement.kind === "createIndex") {
      const { table, index, targets } = statement
      repeatable("index", {
        ...table,
        name: index?.name ?? `${table.name}_${targets[0]?.column}_idx`.replace(/\W/g, ""),
      })
    } else if (statement.kind === "alterTable") this.#alter(statement, text)
    else if (statement.kind === "createType") repeatable("type", statement.type)
    else if (statement.kind === "createFunction") repeatable("function", statement.function)
    else if (statement.kind === "createAggregate") repeatable("aggregate", statement.aggregate)
    else if (statement.kind === "createTrigger")
      notes.push(`skipped trigger ${statement.trigger}: triggers are not supported`)
    else throw new Error("expected USE, the CREATE of a part of a schema, or ALTER TABLE")
  }

  #alter({ table, alteration }: AlterTableStatement, text: string): void {
    const { name } = this.#named(table)
    const columns = this.#drafts.get(name)?.columns
    if (columns === undefined) throw new Error(`the CREATE TABLE of ${name} must come first`)
    const { drops } = this.#result
    if (alteration.kind === "add") {
      for (const [column, definition] of columnTexts(text, "add")) {
        columns.set(column, definition)
        // After a drop without a time, the column keeps the cells that no other source of schema removes.
        const at = drops.findIndex((each) => each.table === name && each.column === column && each.micros === Infinity)
        if (at >= 0) drops.splice(at, 1)
      }
    } else if (alteration.kind === "drop") {
      for (const column of alteration.columns) {
        columns.delete(column)
        drops.push({ table: name, column, micros: Number(alteration.usingTimestamp ?? Infinity) })
      }
    } else throw new Error("ALTER TABLE may only add and drop columns")
  }

  #declare(table: TableName, properties: readonly Property[]): Pick<Definition, "keyspace" | "name"> {
    const named = this.#named(table)
    const id = (optionsOf(properties)["id"] as string | undefined)?.replaceAll("-", "").toLowerCase() ?? null
    this.#result.tables.push({ keyspace: named.keyspace, table: table.name, id })
    return named
  }

  #named(element: TableName): Pick<Definition, "keyspace" | "name"> {
    const keyspace = element.keyspace ?? this.#keyspace
    if (keyspace === null) throw new Error(`${element.name} has no keyspace`)
    return { keyspace, name: displayName(keyspace, element.name) }
  }
}
