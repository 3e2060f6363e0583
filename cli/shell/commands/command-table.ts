// The commands that the shell runs itself. Every other statement goes to the server.
import { connectionErrorText } from "../error-text.ts"
import { columnize } from "./columnize.ts"
import { type Command, type CommandContext, NAME, STRING, unquoteName, unquoteString } from "./command.ts"
import { COPY } from "./copy.ts"
import { DESCRIBE } from "./describe.ts"
import { CAPTURE, SOURCE } from "./files.ts"
import { runQuery } from "./query.ts"
import { SHOW } from "./show.ts"
import { SUBSCRIBE } from "./subscribe.ts"
import { CONSISTENCY_COMMAND, ELAPSED, EXPAND, PAGING, SERIAL, TRACING } from "./switches.ts"

const LOGIN: Command = {
  syntax: new RegExp(String.raw`^(${NAME}|${STRING})(?:\s+(${STRING}))?$`, "s"),
  usage: "LOGIN <user> ['<password>']",
  help: "Continues as another user, and asks for the password if it is not given.",
  async run({ session, input }, [name = "", literal]) {
    const username = name.startsWith('"') ? unquoteName(name) : unquoteString(name)
    const password = literal === undefined ? await input.askPassword() : unquoteString(literal)
    const options = { ...session.options, credentials: { username, password } }
    await session.reconnect(options).catch((error: unknown) => {
      throw new Error(connectionErrorText(error, options))
    })
  },
}

const HISTORY: Command = {
  syntax: /^(\d+)?$/,
  usage: "HISTORY [<count>]",
  help: "Prints the latest statements that were typed. Statements with a password are never recorded.",
  run({ session, input }, [count]) {
    if (count !== undefined) session.historyLength = Number(count)
    // The last entry is this command.
    for (const entry of input.history?.entries.slice(-session.historyLength - 1, -1) ?? []) session.say(entry)
  },
}

const CLEAR: Command = {
  syntax: /^$/,
  usage: "CLEAR",
  help: "Clears the screen. CLS does the same.",
  run: ({ session }) => session.output.print("\x1b[H\x1b[2J\x1b[3J"),
}

const EXIT: Command = {
  syntax: /^$/,
  usage: "EXIT",
  help: "Ends the shell, or the file that SOURCE is running. QUIT does the same.",
  run: ({ exit }) => exit(),
}

/** The server runs EXPLAIN. It is listed here for HELP, because Cassandra's documentation does not cover it. */
const EXPLAIN: Command = {
  syntax: /^/,
  usage: "EXPLAIN <SELECT, INSERT, UPDATE, DELETE, batch or CREATE MATERIALIZED VIEW>;",
  help: "Shows how a statement would run, without running it. Suggests a view or index if it needs ALLOW FILTERING.",
  run: runQuery,
}

const PREVIEW: Command = {
  syntax: /^/,
  usage: "PREVIEW <SELECT or CREATE MATERIALIZED VIEW>;",
  help: "Runs any query that a materialized view can have, such as a join, and stores nothing.",
  run: runQuery,
}

/** The server's statements on views, which Cassandra's documentation does not cover either. */
const VIEW_TOPICS: ReadonlyMap<string, Pick<Command, "usage" | "help">> = new Map([
  [
    "views",
    {
      usage: `CREATE [OR REPLACE] MATERIALIZED VIEW [IF NOT EXISTS] <name> AS <query>
  [PRIMARY KEY (<columns>)] [WITH <option> [AND <option> ...]];
ALTER MATERIALIZED VIEW [IF EXISTS] <name> {WITH <option> [AND <option> ...] | RENAME TO <name>};
DROP MATERIALIZED VIEW [IF EXISTS] <name> [CASCADE | RESTRICT];`,
      help: `A view stores the result of a query, which may have expressions, joins and GROUP BY.
  PREVIEW runs the query first, and EXPLAIN CREATE shows how the view would be maintained.`,
    },
  ],
  [
    "wait",
    {
      usage: "WAIT FOR {VIEW <name>, ... | ALL VIEWS [IN KEYSPACE <name>]} [USING TIMEOUT <duration>];",
      help: "Returns when the views are built, and have all earlier writes.",
    },
  ],
  [
    "refresh",
    {
      usage: "REFRESH MATERIALIZED VIEW <name> [WHERE <time range>];",
      help: "Updates a view that is deferred, or is refreshed on demand or on a schedule. With a time range, recomputes the table that the view fills.",
    },
  ],
  [
    "repair",
    {
      usage: "REPAIR MATERIALIZED VIEW <name> [DRY RUN];",
      help: "Compares a view with its tables, and fixes the differences.",
    },
  ],
  [
    "prune",
    { usage: "PRUNE MATERIALIZED VIEW <name>;", help: "Removes the rows of a view that its tables no longer have." },
  ],
])

const TRANSACTION: Pick<Command, "usage" | "help"> = {
  usage: `BEGIN TRANSACTION
  [LET <name> = (SELECT <columns> FROM <table> WHERE <primary key>); ...]
  [SELECT <name>.<column>, ...; | SELECT <columns> FROM <table> WHERE <key>;]
  [IF <condition> [AND <condition> ...] THEN]
    [<INSERT, UPDATE or DELETE>; ...]
  [END IF]
COMMIT TRANSACTION;`,
  help: `Reads and writes atomically. Create or alter its tables WITH transactional_mode = 'full'.
  Nothing is sent before COMMIT TRANSACTION. The SELECT shows the values from before the writes,
  and can name [applied], which says whether the condition held.`,
}
const TRANSACTION_TOPIC = /^(transactions?|begin|commit|let)$/i

const HELP: Command = {
  syntax: /^(.*)$/s,
  usage: "HELP [<command or topic>]",
  help: "Lists the shell's commands and the statements that Belvedere adds, or explains one.",
  run({ session, fail }, [topics = ""]) {
    if (topics === "") {
      const names = columnize([...COMMANDS.keys()].map((name) => name.toUpperCase()).sort())
      const statements = columnize([...VIEW_TOPICS.keys(), "transaction"].map((name) => name.toUpperCase()).sort())
      return session.say(
        `\nDocumented shell commands:\n${"=".repeat(26)}\n${names}\n\n` +
          `Help topics on Belvedere's statements:\n${"=".repeat(38)}\n${statements}\n\n${CQL_HELP}\n`,
      )
    }
    for (const topic of topics
      .replace(/^(wait|refresh|repair|prune)\s+(for|materialized)\b.*/i, "$1")
      .replace(/^((create|alter|drop)[\s_]+(or\s+replace\s+)?)?(materialized[\s_]+)?views?$/i, "views")
      .replace(/^(serial)\s+consistency/i, "$1")
      .replace(/^(begin|commit)[\s_]+(?=\w)/i, "")
      .split(/\s+/)) {
      const command = TRANSACTION_TOPIC.test(topic)
        ? TRANSACTION
        : (VIEW_TOPICS.get(topic.toLowerCase()) ?? commandNamed(topic))
      if (command !== undefined) session.say(`\n${command.usage}\n\n  ${command.help}\n`)
      else if (CQL_TOPIC.test(topic)) session.say(CQL_HELP)
      else fail(`*** No help on ${topic}`)
    }
  },
}

const CQL_HELP = "For CQL, see https://cassandra.apache.org/doc/latest/cassandra/developing/cql/"
const CQL_TOPIC =
  /^(aggregates|alter|apply|ascii|batch|blob|boolean|counter|create|date|delete|drop|functions|grant|insert|int|json|keywords|list|materialized|permissions|revoke|select|text|time|timestamp|truncate|types|update|use|uuid)(_|$)/i

export const COMMANDS: ReadonlyMap<string, Command> = new Map([
  ["capture", CAPTURE],
  ["clear", CLEAR],
  ["consistency", CONSISTENCY_COMMAND],
  ["copy", COPY],
  ["describe", DESCRIBE],
  ["elapsed", ELAPSED],
  ["exit", EXIT],
  ["expand", EXPAND],
  ["explain", EXPLAIN],
  ["help", HELP],
  ["history", HISTORY],
  ["login", LOGIN],
  ["paging", PAGING],
  ["preview", PREVIEW],
  ["serial", SERIAL],
  ["show", SHOW],
  ["source", SOURCE],
  ["subscribe", SUBSCRIBE],
  ["tracing", TRACING],
])
const ALIASES: ReadonlyMap<string, string> = new Map([
  ["?", "help"],
  ["cls", "clear"],
  ["desc", "describe"],
  ["quit", "exit"],
])

/** Runs a shell command or a CQL statement. */
export async function runStatement(context: CommandContext): Promise<void> {
  const name = /^(\w+|\?)/.exec(context.statement)?.[0] ?? ""
  const command = commandNamed(name)
  if (command === undefined) return runQuery(context)
  if (command.usesFiles && !context.session.settings.allowsFiles)
    throw new Error(`${name.toUpperCase()} is disabled by --no-file-io.`)
  const args = command.syntax.exec(context.statement.slice(name.length).trim())
  if (args === null) throw new Error(`Improper ${name} command.`)
  await command.run(context, args.slice(1))
}

function commandNamed(name: string): Command | undefined {
  return COMMANDS.get(ALIASES.get(name.toLowerCase()) ?? name.toLowerCase())
}
