// A small replacement for cqlsh that needs no Python, for container images and scripts:
//
//   cqlsh [-u USER -p PASSWORD] [-e STATEMENTS | -f FILE] [HOST [PORT]]
//
// Without -e or -f, it reads statements from standard input. The exit codes match cqlsh's: 1 if it cannot connect or
// read FILE, and 2 if a statement fails. As in cqlsh, a failed statement does not stop the remaining ones.
import { readFileSync } from "node:fs"
import { createInterface } from "node:readline"
import { gunzipSync } from "node:zlib"
import { Client, auth, policies, types } from "cassandra-driver"
import { Command } from "commander"
import { ownValue } from "../../data/own-value.ts"
import { DEFAULTS } from "../../node/settings/config.ts"
import { resultText } from "./result-text.ts"
import { splitStatements } from "../../cql/language/split-statements.ts"

const VERSION = "6.2.0"

interface Options {
  readonly execute?: string
  readonly file?: string
  readonly username?: string
  readonly password?: string
  readonly keyspace?: string
  readonly connectTimeout: string
  readonly requestTimeout: string
}

interface Session {
  readonly client: Client
  readonly host: string
  readonly port: number
  consistency: number
  hasFailed: boolean
  /** The current nesting depth of SOURCE commands. */
  sourceDepth: number
}

/** Without this limit, a file that sources itself would run forever. */
const MAX_SOURCE_DEPTH = 100

/** Runs the shell with cqlsh's command-line arguments, and resolves with the exit code. */
export async function runShell(args: readonly string[]): Promise<number> {
  const command = new Command("cqlsh")
    .description("run CQL statements")
    .version(`cqlsh ${VERSION}`)
    .argument("[host]", "address of a node", process.env["CQLSH_HOST"] ?? "127.0.0.1")
    .argument("[port]", "client port of that node", process.env["CQLSH_PORT"] ?? String(DEFAULTS.nativePort))
    .option("-e, --execute <statements>", "run these statements and exit")
    .option("-f, --file <path>", "run the statements in a file, which may be gzipped, and exit")
    .option("-u, --username <name>", "user name to log in with", process.env["CQLSH_USERNAME"])
    .option("-p, --password <password>", "password to log in with", process.env["CQLSH_PASSWORD"])
    .option("-k, --keyspace <name>", "use this keyspace")
    .option("--connect-timeout <seconds>", "connection timeout", "5")
    .option("--request-timeout <seconds>", "request timeout", "10")
    // These options are accepted and ignored, because scripts written for the real cqlsh pass them.
    .option("-C, --color")
    .option("--no-color")
    .option("--debug")
    .option("--cqlversion <version>")
    .option("--protocol-version <version>")
    .option("--encoding <name>")
    .option("-t, --tty")
    .option("--no-file-io")
    .option("--disable-history")
    .parse([...args], { from: "user" })
  const options = command.opts<Options>()
  const [host, port] = command.processedArgs as [string, string]
  const session = await connect(host, Number(port), options)
  if (session === null) return 1
  try {
    if (options.execute !== undefined) await runScript(session, options.execute)
    else if (options.file !== undefined) await runScript(session, readScript(options.file))
    else await runInput(session)
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n`)
    return 1
  } finally {
    await session.client.shutdown()
  }
  return session.hasFailed ? 2 : 0
}

async function connect(
  host: string,
  port: number,
  { username, password, keyspace, connectTimeout, requestTimeout }: Options,
): Promise<Session | null> {
  const client = new Client({
    contactPoints: [`${host}:${port}`],
    ...(keyspace === undefined ? {} : { keyspace }),
    // Send all requests to the node that the user named, regardless of its data centre.
    policies: {
      loadBalancing: new policies.loadBalancing.AllowListPolicy(new policies.loadBalancing.RoundRobinPolicy(), [
        `${host}:${port}`,
      ]),
      retry: new policies.retry.FallthroughRetryPolicy(),
    },
    pooling: { coreConnectionsPerHost: { [types.distance.local]: 1, [types.distance.remote]: 1 } },
    isMetadataSyncEnabled: false,
    socketOptions: { connectTimeout: Number(connectTimeout) * 1000, readTimeout: Number(requestTimeout) * 1000 },
    ...(username === undefined ? {} : { authProvider: new auth.PlainTextAuthProvider(username, password ?? "") }),
  })
  try {
    await client.connect()
    return { client, host, port, consistency: types.consistencies.one, hasFailed: false, sourceDepth: 0 }
  } catch (error) {
    const inner = Object.values((error as { innerErrors?: Record<string, Error> }).innerErrors ?? {})[0]
    process.stderr.write(
      `Connection error: ('Unable to connect to any servers', {'${host}:${port}': ${(inner ?? (error as Error)).message}})\n`,
    )
    await client.shutdown()
    return null
  }
}

function readScript(path: string): string {
  const bytes = readFileSync(path)
  return (bytes[0] === 0x1f && bytes[1] === 0x8b ? gunzipSync(bytes) : bytes).toString("utf8")
}

async function runScript(session: Session, script: string): Promise<void> {
  const { statements, rest } = splitStatements(script)
  for (const statement of rest === "" ? statements : [...statements, rest])
    if (!(await runStatement(session, statement))) return
}

async function runSource(session: Session, path: string): Promise<void> {
  if (session.sourceDepth === MAX_SOURCE_DEPTH) {
    throw new Error(`SOURCE '${path}' is nested more than ${MAX_SOURCE_DEPTH} levels deep: does a file source itself?`)
  }
  session.sourceDepth++
  try {
    await runScript(session, readScript(path))
  } finally {
    session.sourceDepth--
  }
}

async function runInput(session: Session): Promise<void> {
  const {
    rows: [local],
  } = await session.client.execute(
    "SELECT cluster_name, release_version, cql_version, native_protocol_version FROM system.local",
  )
  process.stdout.write(`Connected to ${String(local?.["cluster_name"])} at ${session.host}:${session.port}\n`)
  process.stdout.write(
    `[cqlsh ${VERSION} | Cassandra ${String(local?.["release_version"])} | CQL spec ${String(local?.["cql_version"])} | Native protocol v${String(local?.["native_protocol_version"])}]\n`,
  )
  const lines = createInterface({
    input: process.stdin,
    output: process.stdout,
    terminal: process.stdin.isTTY,
    prompt: "cqlsh> ",
  })
  if (process.stdin.isTTY) lines.prompt()
  let text = ""
  for await (const line of lines) {
    const { statements, rest } = splitStatements(`${text}${line}\n`)
    for (const statement of statements) if (!(await runStatement(session, statement))) return
    text = rest === "" ? "" : `${rest}\n`
    if (process.stdin.isTTY) lines.prompt()
  }
  if (text !== "") await runStatement(session, text.trim())
}

/** Runs one statement and prints its result or error. Returns false if the statement ends the session. */
async function runStatement(session: Session, statement: string): Promise<boolean> {
  if (/^(exit|quit)$/i.test(statement)) return false
  try {
    await runOne(session, statement)
  } catch (error) {
    session.hasFailed = true
    process.stderr.write(`${(error as Error).message}\n`)
  }
  return true
}

async function runOne(session: Session, statement: string): Promise<void> {
  const print = (line: string): void => void process.stdout.write(`${line}\n`)
  const [first = "", second = ""] = statement.toLowerCase().split(/\s+/)
  if (first === "consistency") {
    const level = ownValue(
      types.consistencies as unknown as Record<string, number>,
      second.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase()),
    )
    if (level === undefined)
      throw new Error(second === "" ? "CONSISTENCY needs a level" : `unknown consistency level ${second.toUpperCase()}`)
    session.consistency = level
    return print(`Consistency level set to ${second.toUpperCase()}.`)
  }
  if (first === "source")
    return runSource(
      session,
      statement
        .slice(first.length)
        .trim()
        .replace(/^'(.*)'$/, "$1"),
    )
  if (first === "show" && second === "host") return print(`Connected at ${session.host}:${session.port}.`)
  const result = await session.client.execute(statement, [], { consistency: session.consistency, fetchSize: 0 })
  for (const warning of result.info.warnings ?? []) process.stderr.write(`\nWarnings :\n${warning}\n\n`)
  const { columns, rows } = result as unknown as Parameters<typeof resultText>[0]
  if (columns === null || columns === undefined) return
  if (first !== "describe" && first !== "desc") return void process.stdout.write(resultText({ columns, rows }))
  if (columns.some(({ name }) => name === "create_statement"))
    print(`\n${rows.map((row) => String(row["create_statement"])).join("\n\n")}\n`)
  else if (columns.some(({ name }) => name === "name"))
    print(`\n${rows.map((row) => String(row["name"])).join("  ")}\n`)
  else print(rows.flatMap((row) => columns.map(({ name }) => `${name}: ${String(row[name])}`)).join("\n"))
}
