// Generates the manual's tables of what each kind of view refuses. It creates a typical view of each kind on a simulated
// node, and tries every option, statement and job command on it.
import { isDeepStrictEqual } from "node:util"
import { ServerError } from "../../cli/client/response.ts"
import { ExampleSession, isAccepted } from "./example-session.ts"
import { table } from "./markdown.ts"

type Options = Readonly<Record<string, string>>

interface Kind {
  readonly label: string
  /** Its key has the time bucket `day`, and its aggregates are sums, so that the query suits `fills` and totals. */
  readonly query: string
  readonly options?: Options
}

/** Rejects with a refusal, or resolves. */
type Attempt = (session: ExampleSession, kind: Kind) => Promise<unknown>

interface Outcome {
  /** The manual's name for an option, statement or command. */
  readonly feature: string
  readonly accepting: readonly Kind[]
}

const SCHEMA = `
  CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1};
  USE ks;
  CREATE TABLE readings (device text, day date, ts timestamp, value int, PRIMARY KEY (device, day, ts))
    WITH default_time_to_live = 864000;
  CREATE TABLE devices (id text PRIMARY KEY, site text) WITH default_time_to_live = 864000;`

const KEYED = "device IS NOT NULL AND day IS NOT NULL AND ts IS NOT NULL"
const SUMS = "SELECT device, day, floor(ts, 1h) AS hour, sum(value) AS total FROM readings GROUP BY 1, 2, 3"
const JOIN = "SELECT device, day, ts, value, site FROM readings JOIN devices ON device = id"
const OPTIONS: Options = {
  synchronous_updates: "true",
  refresh: "'on_demand'",
  max_staleness: "'1h'",
  build: "'deferred'",
  aggregation: "'totals'",
  fills: "{'table': 'history'}",
  query_rewrite: "true",
  security: "'definer'",
}
const only = (name: string): Options => ({ [name]: OPTIONS[name]! })

const KINDS: readonly Kind[] = [
  { label: "Cassandra-style view", query: `SELECT * FROM readings WHERE ${KEYED} PRIMARY KEY (device, ts, day)` },
  { label: "Filter or new key", query: "SELECT * FROM readings WHERE value > 0 PRIMARY KEY (device, value, day, ts)" },
  { label: "Aggregate", query: SUMS },
  {
    label: "Ranking",
    query: "SELECT DISTINCT ON (device, day) device, day, value FROM readings ORDER BY device, day, ts DESC",
  },
  { label: "Join", query: JOIN },
  {
    label: "Union",
    query: `SELECT device, day, ts, 1 AS side FROM readings UNION ALL SELECT device, day, ts, 2 FROM readings
      PRIMARY KEY (device, day, ts, side)`,
  },
  {
    label: "Aggregate with stages",
    query: `SELECT site, day, sum(value) AS total FROM readings JOIN devices ON device = id
      WHERE site IS NOT NULL GROUP BY site, day`,
  },
  { label: "Totals", query: SUMS, options: only("aggregation") },
  { label: "Filling view", query: SUMS, options: only("fills") },
  { label: "Refreshed aggregate", query: SUMS, options: only("refresh") },
  { label: "Refreshed join", query: JOIN, options: only("refresh") },
]

const ATTEMPTS: Readonly<Record<string, string | Attempt>> = {
  "`CREATE INDEX`": "CREATE INDEX ON v (day)",
  "a view on it": "CREATE MATERIALIZED VIEW above AS SELECT day, count(*) FROM v GROUP BY day",
  "`CREATE OR REPLACE`": (session, kind) => session.query(definition(kind).replace("CREATE", "CREATE OR REPLACE")),
  "`RENAME TO`": "ALTER MATERIALIZED VIEW v RENAME TO renamed",
  "`WAIT FOR VIEW`": "WAIT FOR VIEW v",
  "a wait at `QUORUM`": "WAIT FOR VIEW v USING CONSISTENCY QUORUM",
  "a wait `WITH REPAIR`": "WAIT FOR VIEW v WITH REPAIR",
  "a computed `SELECT`": "SELECT a.day FROM v a JOIN v b ON a.day = b.day",
  "`SUBSCRIBE`": "SUBSCRIBE TO (SELECT * FROM v)",
  "`WITH CHECK`": "SELECT * FROM v WITH CHECK",
  "`REFRESH`": "REFRESH MATERIALIZED VIEW v",
  "`REFRESH … CONCURRENTLY`": "REFRESH MATERIALIZED VIEW CONCURRENTLY v",
  "`REFRESH … WHERE`": (session, { query }) =>
    session.query(`REFRESH MATERIALIZED VIEW v WHERE ${query === SUMS ? "hour" : "day"} >= '2020-01-01'`),
  "`REPAIR`": "REPAIR MATERIALIZED VIEW v",
  "`REPAIR … WHERE`": (session, { query }) =>
    session.query(`REPAIR MATERIALIZED VIEW v WHERE ${query.includes("BY site") ? "site" : "device"} = 'a'`),
  "`REPAIR … DRY RUN`": "REPAIR MATERIALIZED VIEW v DRY RUN",
  "`PRUNE`": "PRUNE MATERIALIZED VIEW v",
  "`belvedere view verify`": (session) => session.operate("viewverify", { view: "ks.v" }),
  "`belvedere view repair`": (session) => session.operate("viewrepair", { view: "ks.v" }),
}

/** A feature that at most this many kinds accept is listed with those kinds, instead of with all the others. */
const MAX_EXCLUSIVE_KINDS = 2

let outcomes: Promise<readonly Outcome[]> | undefined

/** What each kind refuses, apart from the features that only a few kinds accept. */
export async function refusalsTable(): Promise<string> {
  const common = (await (outcomes ??= tryAll())).filter((outcome) => !isExclusive(outcome))
  const rows = KINDS.map((kind) => {
    const refused = common.filter(({ accepting }) => !accepting.includes(kind)).map(({ feature }) => feature)
    return [kind.label, refused.join(", ")]
  })
  return `${table(["Kind", "It refuses"], rows).join("")}\n`
}

/** The features that every kind accepts, and the features that only a few accept. */
export async function acceptancesTable(): Promise<string> {
  const all = await (outcomes ??= tryAll())
  const universal = all.filter(({ accepting }) => accepting.length === KINDS.length).map(({ feature }) => feature)
  const exclusive = all
    .filter(isExclusive)
    .map(({ feature, accepting }) => [feature, accepting.map(({ label }) => label).join(", ") || "No kind"])
  return `${table(["Feature", "Accepted by"], [[universal.join(", "), "Every kind"], ...exclusive]).join("")}\n`
}

function isExclusive({ accepting }: Outcome): boolean {
  return accepting.length <= MAX_EXCLUSIVE_KINDS
}

async function tryAll(): Promise<Outcome[]> {
  const all: Outcome[] = []
  for (const [name, value] of Object.entries(OPTIONS)) {
    const inCreate = await kindsAccepting(async (kind) =>
      run(await start(), definition({ ...kind, options: { ...kind.options, [name]: value } })),
    )
    const inAlter = await kindsAccepting(async (kind) =>
      run(await startWith(kind), `ALTER MATERIALIZED VIEW v WITH ${name} = ${value}`),
    )
    const feature = name === "aggregation" ? `\`${name} = ${value}\`` : `\`${name}\``
    all.push({ feature, accepting: inCreate })
    if (!isDeepStrictEqual(inAlter, inCreate)) all.push({ feature: `${feature} in \`ALTER\``, accepting: inAlter })
  }
  for (const [feature, attempt] of Object.entries(ATTEMPTS)) {
    const accepting = await kindsAccepting(async (kind) => {
      const session = await startWith(kind)
      return typeof attempt === "string" ? session.query(attempt) : attempt(session, kind)
    })
    all.push({ feature, accepting })
  }
  return all
}

async function kindsAccepting(attempt: (kind: Kind) => Promise<unknown>): Promise<Kind[]> {
  const accepting: Kind[] = []
  for (const kind of KINDS) if (await isAccepted(attempt(kind))) accepting.push(kind)
  return accepting
}

/** Runs a statement that may have `fills`. A refusal gives the CREATE TABLE that the view needs. */
async function run(session: ExampleSession, statement: string): Promise<void> {
  try {
    await session.query(statement)
  } catch (error) {
    const createTable = error instanceof ServerError ? /CREATE TABLE .*/s.exec(error.message)?.[0] : undefined
    if (createTable === undefined) throw error
    await session.query(createTable)
    await session.query(statement)
  }
}

async function start(): Promise<ExampleSession> {
  const session = await ExampleSession.start(1)
  await session.run(SCHEMA)
  return session
}

/** Each attempt gets a new node, because an accepted one changes the view. */
async function startWith(kind: Kind): Promise<ExampleSession> {
  const session = await start()
  // A failure here must not count as a refusal of the attempt.
  await run(session, definition(kind)).catch((cause: unknown) => {
    throw new Error(`cannot create the kind "${kind.label}"`, { cause })
  })
  await session.query("WAIT FOR VIEW v")
  return session
}

function definition({ query, options = {} }: Kind): string {
  const list = Object.entries(options).map(([name, value]) => `${name} = ${value}`)
  return `CREATE MATERIALIZED VIEW v AS ${query}${list.length === 0 ? "" : ` WITH ${list.join(" AND ")}`}`
}
