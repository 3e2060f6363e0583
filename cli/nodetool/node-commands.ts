// The nodetool commands that report on one node (info, version, tpstats, clientstats, viewbuildstatus) or change its
// runtime settings. The interfaces below describe the JSON responses of node/admin/node-reports.ts; their property
// names are part of the format.
import type { Command } from "commander"
import { type Requester, run } from "../../node/admin/admin-client.ts"
import { type ArgumentHelp, argumentOf } from "./common-arguments.ts"
import { addReport } from "./report.ts"
import { columns, sizeText } from "./text.ts"
import { splitEndpoint } from "../../runtime/endpoint.ts"

const TIMEOUT_TYPE: ArgumentHelp = ["<type>", "read, range, write, counterwrite, cascontention or truncate"]

export function addNodeCommands(tool: Command, ask: Requester): void {
  addReport<Info, { tokens?: boolean }>(
    tool,
    ask,
    {
      name: "info",
      description: "print this node's identity, load and memory use",
      options: [["-T, --tokens", "display all tokens"]],
    },
    infoText,
  )
  addReport<{ releaseVersion: string; belvedereVersion: string }, { verbose?: boolean }>(
    tool,
    ask,
    {
      name: "version",
      description: "print the Cassandra version that is reported to clients",
      options: [["-v, --verbose", "also print the Belvedere version"]],
    },
    ({ releaseVersion, belvedereVersion }, { verbose }) =>
      `ReleaseVersion: ${releaseVersion}\n${verbose === true ? `Belvedere: ${belvedereVersion}\n` : ""}`,
  )
  addReport<PoolStats>(
    tool,
    ask,
    { name: "tpstats", description: "print thread pool and dropped message statistics", form: poolForm },
    poolText,
  )
  addReport<{ clients: readonly ListedClient[] }, ClientOptions>(
    tool,
    ask,
    {
      name: "clientstats",
      description: "print the connected clients",
      options: [
        ["--all", "list all connections"],
        ["--by-protocol", "list clients by protocol version"],
      ],
    },
    ({ clients }, options) => clientText(clients, options),
  )
  addViewBuildStatus(tool, ask)
  addControls(tool, ask)
}

function addViewBuildStatus(tool: Command, ask: Requester): void {
  addReport<{
    keyspace: string
    view: string
    isBuilt: boolean
    hosts: readonly { address: string; status: string }[]
  }>(
    tool,
    ask,
    {
      name: "viewbuildstatus",
      arguments: [
        ["<keyspace>", "name of the keyspace, or KEYSPACE.VIEW"],
        ["[view]", "name of the view"],
      ],
      description: "print whether all nodes have built a materialized view, and exit with code 1 if not",
      parameters: ([first = "", second]) => {
        const [keyspace = "", view = ""] = second === undefined ? first.split(".") : [first, second]
        return [
          ["keyspace", keyspace],
          ["view", view],
        ]
      },
    },
    ({ keyspace, view, isBuilt, hosts }) => {
      if (isBuilt) return `${keyspace}.${view} has finished building\n`
      process.exitCode = 1
      return `${keyspace}.${view} has not finished building; node status is below.\n\n${columns([["Host", "Info"], ...hosts.map(({ address, status }) => [`/${address}`, status])])}\n`
    },
  )
}

function addControls(tool: Command, ask: Requester): void {
  addReport<{ isRunning: boolean }>(
    tool,
    ask,
    { name: "statusbinary", description: "print whether the native transport is running" },
    ({ isRunning }) => (isRunning ? "running\n" : "not running\n"),
  )
  for (const [verb, description] of [
    ["disablebinary", "disable the native transport (the client port)"],
    ["enablebinary", "enable the native transport"],
  ] as const) {
    tool
      .command(verb)
      .description(description)
      .action(() => run(() => ask(verb, [])))
  }
  addReport<{ probability: number }>(
    tool,
    ask,
    { name: "gettraceprobability", description: "print the fraction of requests that are traced" },
    ({ probability }) =>
      `Current trace probability: ${Number.isInteger(probability) ? probability.toFixed(1) : probability}\n`,
  )
  tool
    .command("setactivitylog")
    .argument("<count>", "up to 100000; 0 disables the log")
    .description("set how many recent statements system_views.activity keeps")
    .action((count: string) => run(() => ask("setactivitylog", [["count", count]])))
  tool
    .command("settraceprobability")
    .argument("<probability>", "from 0 to 1")
    .description("set the fraction of requests to trace")
    .action((probability: string) => run(() => ask("settraceprobability", [["probability", probability]])))
  addReport<{ type: string; timeoutMs: number }>(
    tool,
    ask,
    {
      name: "gettimeout",
      arguments: [TIMEOUT_TYPE],
      description: "print a request timeout",
      parameters: ([type = ""]) => [["type", type]],
    },
    ({ type, timeoutMs }) => `Current timeout for type ${type}: ${timeoutMs} ms\n`,
  )
  tool
    .command("settimeout")
    .addArgument(argumentOf(TIMEOUT_TYPE))
    .argument("<milliseconds>", "from 1 to 3600000")
    .description("change a request timeout until the node restarts")
    .action((type: string, timeout: string) =>
      run(() =>
        ask("settimeout", [
          ["type", type],
          ["timeout", timeout],
        ]),
      ),
    )
}

interface Info {
  readonly hostId: string
  readonly isGossipActive: boolean
  readonly isNativeActive: boolean
  readonly loadBytes: number
  readonly plainBytes: number
  readonly generation: number
  readonly uptimeSeconds: number
  readonly heapMebibytes: number
  readonly heapLimitMebibytes: number
  readonly offHeapMebibytes: number
  readonly dataCenter: string
  readonly rack: string
  readonly unexpectedExceptions: number
  readonly caches: readonly {
    readonly name: string
    readonly entry_count: number
    readonly size_bytes: number
    readonly capacity_bytes: number
    readonly hit_count: number
    readonly request_count: number
  }[]
  readonly tokens: readonly string[]
  readonly state: string
}

const CACHE_LABELS: Readonly<Record<string, string>> = {
  chunks: "Chunk Cache",
  filter_blocks: "Filter Cache",
  index_blocks: "Index Cache",
}

function infoText(info: Info, { tokens }: { readonly tokens?: boolean }): string {
  const caches = info.caches.map((cache): [string, string] => [
    CACHE_LABELS[cache.name] ?? cache.name,
    `entries ${cache.entry_count}, size ${sizeText(cache.size_bytes)}, capacity ${sizeText(cache.capacity_bytes)}, ${cache.request_count - cache.hit_count} misses, ${cache.request_count} requests`,
  ])
  const tokenLines: readonly (readonly [string, string])[] =
    tokens === true
      ? info.tokens.map((token) => ["Token", token] as const)
      : [["Token", `(invoke with -T/--tokens to see all ${info.tokens.length} tokens)`]]
  const lines: readonly (readonly [string, string])[] = [
    ["ID", info.hostId],
    ["Gossip active", String(info.isGossipActive)],
    ["Native Transport active", String(info.isNativeActive)],
    ["Load", sizeText(info.loadBytes)],
    ["Uncompressed load", sizeText(info.plainBytes)],
    ["Generation No", String(info.generation)],
    ["Uptime (seconds)", String(info.uptimeSeconds)],
    ["Heap Memory (MB)", `${info.heapMebibytes.toFixed(2)} / ${info.heapLimitMebibytes.toFixed(2)}`],
    ["Off Heap Memory (MB)", info.offHeapMebibytes.toFixed(2)],
    ["Data Center", info.dataCenter],
    ["Rack", info.rack],
    ["Exceptions", String(info.unexpectedExceptions)],
    ...caches,
    ...tokenLines,
    ["Bootstrap state", info.state === "joining" ? "IN_PROGRESS" : "COMPLETED"],
    ["Decommissioning", String(info.state === "leaving")],
  ]
  return lines.map(([name, value]) => `${name.padEnd(23)}: ${value}\n`).join("")
}

interface PoolStats {
  readonly pools: readonly {
    readonly name: string
    readonly active_tasks: number
    readonly pending_tasks: number
    readonly completed_tasks: number
  }[]
  readonly dropped: readonly { readonly message_type: string; readonly expired: number; readonly refused: number }[]
}

/**
 * Formats `tpstats`. Requests run on the event loop and have no thread pools, so only the worker thread pools are
 * listed.
 */
function poolText({ pools, dropped }: PoolStats): string {
  const rows = pools.map((pool) => [
    pool.name,
    String(pool.active_tasks),
    String(pool.pending_tasks),
    String(pool.completed_tasks),
    "0",
    "0",
  ])
  const messages = dropped.map(({ message_type: type, expired, refused }) => [type, String(expired + refused)])
  return `${columns([["Pool Name", "Active", "Pending", "Completed", "Blocked", "All time blocked"], ...rows])}\n\n${columns([["Message type", "Dropped"], ...messages])}\n`
}

function poolForm({ pools, dropped }: PoolStats): unknown {
  return {
    ThreadPools: Object.fromEntries(
      pools.map((pool) => [
        pool.name,
        {
          ActiveTasks: pool.active_tasks,
          PendingTasks: pool.pending_tasks,
          CompletedTasks: pool.completed_tasks,
          CurrentlyBlockedTasks: 0,
          TotalBlockedTasks: 0,
        },
      ]),
    ),
    DroppedMessage: Object.fromEntries(
      dropped.map(({ message_type: type, expired, refused }) => [type, expired + refused]),
    ),
  }
}

interface ListedClient {
  readonly user: string
  readonly address: string
  readonly protocolVersion: number
  readonly driverName: string | null
  readonly driverVersion: string | null
  readonly keyspace: string | null
  readonly requests: number | null
}
interface ClientOptions {
  readonly all?: boolean
  readonly byProtocol?: boolean
}

function clientText(clients: readonly ListedClient[], { all, byProtocol }: ClientOptions): string {
  if (byProtocol === true) {
    const rows = clients.map(({ address, protocolVersion }) => [
      `${protocolVersion}/v${protocolVersion}`,
      `/${splitEndpoint(address).address}`,
    ])
    const distinct = [...new Map(rows.map((row) => [row.join(" "), row])).values()].sort()
    return `Clients by protocol version\n\n${distinct.length === 0 ? "" : `${columns([["Protocol-Version", "IP-Address"], ...distinct])}\n`}`
  }
  const rows =
    all !== true
      ? []
      : clients.map((client) => [
          `/${client.address}`,
          String(client.protocolVersion),
          client.driverName ?? "undefined",
          client.driverVersion ?? "undefined",
          client.keyspace ?? "",
          String(client.requests ?? 0),
        ])
  const list =
    rows.length === 0
      ? ""
      : `${columns([["Address", "Version", "Driver-Name", "Driver-Version", "Keyspace", "Requests"], ...rows])}\n\n`
  const users = [...Map.groupBy(clients, ({ user }) => user)].map(([user, { length }]) => `${user} ${length}\n`)
  return `${list}Total connected clients: ${clients.length}\n\nUser Connections\n${users.join("")}`
}
