// The engines beside Belvedere. Neither syncs its log, and each takes a burst of changes as one transaction.
import { type ChildProcess, fork } from "node:child_process"
import { copyFileSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { DatabaseSync } from "node:sqlite"
import { PostgresServer } from "../../cluster-tests/postgresql/server.ts"
import type { Change, Engine, Value, Workload } from "./workload.ts"

export const TURSO_MODULE = "@tursodatabase/database/compat"
const TURSO_VIEW_TIMEOUT_MS = 60_000

/** A statement, or a burst of changes. */
export type TursoRequest = string | readonly Change[]
export type TursoResponse = Awaited<ReturnType<Engine["read"]>>

/** What Turso's synchronous interface shares with node:sqlite. */
export interface Embedded {
  exec(text: string): void
  prepare(text: string): { run(...values: Value[]): unknown; all(): object[] }
}

export function applyTo(database: Embedded, changes: readonly Change[]): void {
  const prepared = new Map(textsOf(changes).map((text) => [text, database.prepare(text)]))
  database.exec("BEGIN")
  for (const { text, values } of changes) prepared.get(text)?.run(...values)
  database.exec("COMMIT")
}

export function schemaOf({ tables, references }: Pick<Workload, "tables" | "references">): string {
  // In SQLite, only this spelling makes a key the row id.
  const created = tables.map((table) => `CREATE TABLE ${table.replaceAll(/\bint\b/g, "integer")};`)
  return [...created, ...references.map((columns, at) => `CREATE INDEX i${at} ON ${columns};`)].join("\n")
}

/** Turso maintains its views incrementally. Each view starts from a copy of a file that SQLite keeps up to date. */
export function startTurso(): Engine {
  // This throws if the package is not installed.
  import.meta.resolve(TURSO_MODULE)
  const directory = mkdtempSync(join(tmpdir(), "belvedere-bench-"))
  const tablesOnly = new DatabaseSync(join(directory, "tables"))
  let child: ChildProcess | null = null
  const start = (): ChildProcess => {
    const path = join(mkdtempSync(join(directory, "view-")), "data")
    tablesOnly.exec("PRAGMA wal_checkpoint(TRUNCATE)")
    copyFileSync(join(directory, "tables"), path)
    return fork(new URL("turso-process.ts", import.meta.url), [path], { timeout: TURSO_VIEW_TIMEOUT_MS })
  }
  const ask = (request: TursoRequest): Promise<TursoResponse> =>
    new Promise((resolve, reject) => {
      child ??= start()
      child
        .removeAllListeners("exit")
        .once("exit", (code, signal) => reject(new Error(`Turso ended with ${signal ?? code}`)))
      child.once("message", (response: TursoResponse | string) =>
        typeof response === "string" ? reject(new Error(response)) : resolve(response),
      )
      child.send(request, (error) => error !== null && reject(error))
    })
  const dropView = async (): Promise<void> => {
    child?.kill("SIGKILL")
    child = null
  }
  return {
    load: async ({ tables }, rows) => {
      tablesOnly.exec(`PRAGMA journal_mode = WAL; ${schemaOf({ tables, references: [] })}`)
      applyTo(tablesOnly, rows)
    },
    createView: async (query) => (await ask(`CREATE MATERIALIZED VIEW v AS ${query}`)).cpuUs,
    dropView,
    change: async (changes) => (await ask(changes).finally(() => applyTo(tablesOnly, changes))).cpuUs,
    read: () => ask("SELECT * FROM v"),
    stop: async () => {
      await dropView()
      tablesOnly.close()
      rmSync(directory, { recursive: true })
    },
  }
}

/** PostgreSQL computes its view again from nothing, with one REFRESH after each burst. */
export function startPostgres(): Engine {
  const server = new PostgresServer()
  let refresh = ""
  return {
    load: async (workload, rows) => void server.run(`${schemaOf(workload)} ${scriptOf(rows)} VACUUM ANALYZE;`),
    createView: async (query) => {
      refresh = "REFRESH MATERIALIZED VIEW v;"
      return measured(server, `CREATE MATERIALIZED VIEW v AS ${query};`).cpuUs
    },
    dropView: async () => void server.run("DROP MATERIALIZED VIEW IF EXISTS v"),
    change: async (changes) => measured(server, `${scriptOf(changes)} ${refresh}`).cpuUs,
    read: async () => {
      const { lines, cpuUs } = measured(server, "SELECT * FROM v;", "SELECT * FROM v LIMIT 0;")
      return { rows: lines.map((line) => line.split("|")), cpuUs }
    },
    stop: async () => server.stop(),
  }
}

/** Runs a script after its warm-up, and returns its output and CPU time. */
export function measured(server: PostgresServer, script: string, warmUp = ""): { lines: string[]; cpuUs: number } {
  // One process does all the work, and reports its own time.
  const clock = "SELECT split_part(pg_read_file('/proc/self/schedstat'), ' ', 1);"
  const setUp = `SET max_parallel_workers_per_gather = 0;\n\\o /dev/null\n${clock} ${warmUp}\n\\o`
  const lines = server.run([setUp, clock, script, clock].join("\n")).trim().split("\n")
  return { lines: lines.slice(1, -1), cpuUs: (Number(lines.at(-1)) - Number(lines[0])) / 1000 }
}

/** `\;` makes psql send 64 statements at a time. */
function scriptOf(changes: readonly Change[]): string {
  const texts = textsOf(changes)
  const prepared = texts.map(
    (text, at) => `PREPARE s${at} AS ${text.split("?").reduce((all, part, n) => `${all}$${n}${part}`)};`,
  )
  const executed = changes.map(
    ({ text, values }, at) => `EXECUTE s${texts.indexOf(text)} ('${values.join("', '")}')${at % 64 === 0 ? "" : "\\"};`,
  )
  return [...prepared, "BEGIN;", ...executed, "COMMIT;"].join("\n")
}

function textsOf(changes: readonly Change[]): string[] {
  return [...new Set(changes.map(({ text }) => text))]
}
