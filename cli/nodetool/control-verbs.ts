// The nodetool commands for the controls in node/admin/controls.ts. Each argument and option is sent to the node as a
// query parameter with the name it has here, so these names are part of the admin API.
import type { Command } from "commander"
import { type Ask, type Parameters, UsageError } from "../../node/admin/admin-client.ts"
import { type ReportCommand, addReport } from "./report.ts"
import { columns } from "./text.ts"

interface Verb extends Pick<ReportCommand<unknown>, "name" | "alias" | "description" | "options"> {
  /** Formats the node's response. A command without it prints nothing. */
  readonly text?: (answer: never, options: Options, words: readonly string[]) => string
}
type Options = Readonly<Record<string, string | boolean>>
type Rows = readonly Readonly<Record<string, unknown>>[]

const TABLES = "[keyspace] [table...]"

const REPLICATION: readonly Verb[] = [
  { name: "disablegossip", description: "send no heartbeats: the others take this node for down" },
  { name: "enablegossip", description: "send heartbeats again" },
  { name: "statusgossip", description: "print whether heartbeats are sent", text: runningText },
  { name: "disablehandoff", description: "keep no new hints" },
  { name: "enablehandoff", description: "keep hints again" },
  {
    name: "statushandoff",
    description: "print whether hints are kept",
    text: (answer) => `Hinted handoff is ${runningText(answer)}`,
  },
  { name: "pausehandoff", description: "deliver no hints" },
  { name: "resumehandoff", description: "deliver hints again" },
  { name: "truncatehints [endpoint]", description: "throw away the hints for one node, or for all" },
  {
    name: "listpendinghints",
    description: "print for whom hints are kept",
    text: ({ hints }: { hints: Rows }) =>
      hints.length === 0
        ? "This node does not have any pending hints"
        : tableText(["Host ID", "Address", "Rack", "DC", "Status", "Total files", "Newest", "Oldest"], hints),
  },
  { name: "replaybatchlog", description: "finish the logged batches that their coordinators have not, now" },
  { name: "setbatchlogreplaythrottle <value>", description: "limit that, in KiB a second; 0 is no limit" },
  {
    name: "getbatchlogreplaythrottle",
    description: "print that limit",
    text: ({ kibibytesPerSecond }: { kibibytesPerSecond: number }) =>
      `Batchlog replay throttle: ${kibibytesPerSecond} KB/s`,
  },
  { name: "reloadlocalschema", alias: "resetlocalschema", description: "catch up with the cluster's schema" },
]

const COMPACTION: readonly Verb[] = [
  { name: `disableautocompaction ${TABLES}`, description: "begin no compactions unasked" },
  { name: `enableautocompaction ${TABLES}`, description: "begin them again" },
  {
    name: `statusautocompaction ${TABLES}`,
    description: "print whether they begin",
    options: [["-a, --all", "for each table"]],
    text: ({ tables }: { tables: readonly { isRunning: boolean }[] }, { all }) => {
      if (all === true)
        return tableText(
          ["Keyspace", "Table", "Status"],
          tables.map((table) => ({ ...table, isRunning: runningText(table) })),
        )
      const [state = "running", other] = new Set(tables.map(runningText))
      return other === undefined ? state : "partially running"
    },
  },
  {
    name: "setcompactionthroughput <value>",
    description: "limit what compactions read, in MiB a second; 0 is no limit, auto follows the backlog",
  },
  {
    name: "getcompactionthroughput",
    description: "print what compactions may read now",
    text: ({ mebibytesPerSecond, isAuto }: { mebibytesPerSecond: number; isAuto: boolean }) =>
      `Current compaction throughput: ${mebibytesPerSecond} MiB/s${isAuto ? " (auto)" : ""}`,
  },
  {
    name: "setcompactionthreshold <keyspace> <table> <minthreshold> <maxthreshold>",
    description: "set how many SSTables are merged at once",
  },
  {
    name: "getcompactionthreshold <keyspace> <table>",
    description: "print that",
    text: ({ min, max }: { min: number; max: number }, _, words) =>
      `Current compaction thresholds for ${words.join("/")}: \n min = ${min},  max = ${max}`,
  },
  {
    name: "stop [type]",
    description: "give up the compactions that run: stop COMPACTION",
    options: [["--compaction-id <id>", "this one alone (-id)"]],
  },
  {
    name: "compactionhistory",
    description: "print the compactions of the last week",
    text: ({ compactions }: { compactions: Rows }) =>
      `Compaction History: \n${compactions[0] === undefined ? "There is no compaction history" : tableText(Object.keys(compactions[0]), compactions)}`,
  },
  { name: `garbagecollect ${TABLES}`, description: "remove deleted data, by a major compaction" },
  {
    name: `upgradesstables ${TABLES}`,
    description: "write each SSTable anew",
    options: [["-a, --include-all-sstables", "all are, in any case"]],
  },
  { name: `scrub ${TABLES}`, description: "verify the SSTables, and write them anew if none is damaged" },
  { name: "rebuild_index <keyspace> <table> <index...>", description: "index all rows of this node again" },
]

const SECURITY_AND_DIAGNOSIS: readonly Verb[] = [
  {
    name: "enableauditlog",
    description: "keep a record of what clients do",
    options: [
      ["--included-categories <list>", "these alone"],
      ["--excluded-categories <list>", "not these"],
    ],
  },
  { name: "disableauditlog", description: "keep none" },
  {
    name: "getauditlog",
    description: "print what is recorded",
    text: ({ categories }: { categories: string[] }) =>
      columns([
        ["enabled", String(categories.length > 0)],
        ["included_categories", categories.join(",")],
      ]),
  },
  { name: "updatecidrgroup <group> <cidr...>", description: "name address ranges, for ACCESS FROM CIDRS" },
  {
    name: "dropcidrgroup <group>",
    description: "remove such a group",
    text: (_answer, _options, [name]) => `Deleted CIDR group ${name}`,
  },
  {
    name: "listcidrgroups [group]",
    description: "print the groups, or the ranges of one",
    text: ({ groups }: { groups: { name: string; cidrs: string[] }[] }, _, [group]) =>
      (group === undefined
        ? ["CIDR Groups", ...groups.map(({ name }) => name)]
        : ["CIDRs", ...groups.flatMap(({ cidrs }) => cidrs)]
      ).join("\n"),
  },
  {
    name: "getcidrgroupsofip <ip>",
    description: "print the groups of an address",
    text: ({ groups }: { groups: string[] }) => ["CIDR Groups", ...groups].join("\n"),
  },
  {
    name: "setlogginglevel [logger] [level]",
    description: "set the level of the one logger that there is; without a level: as at the start",
  },
  {
    name: "getlogginglevels",
    description: "print that level",
    text: ({ level }: { level: string }) =>
      `\n${"Logger Name".padEnd(50)} Log Level\n${"ROOT".padEnd(50)}${level.padStart(10)}`,
  },
  {
    name: "toppartitions <keyspace> <table> <duration>",
    description: "print the partitions that are used most in so many milliseconds",
    options: [
      ["-k <count>", "how many are printed (10)"],
      ["-s <capacity>", "how many are counted at a time (256)"],
    ],
    text: (answer: Record<string, Rows>) =>
      Object.entries(answer)
        .map(
          ([kind, rows]) =>
            `Frequency of ${kind} by partition:\n` +
            (rows.length === 0
              ? "\tNothing recorded during sampling period..."
              : tableText(["Partition", "Count", "+/-"], rows)),
        )
        .join("\n\n"),
  },
]

export function addControlVerbs(tool: Command, ask: Ask): void {
  for (const { text, ...verb } of [...REPLICATION, ...COMPACTION, ...SECURITY_AND_DIAGNOSIS]) {
    const names = verb.name
      .split(" ")
      .slice(1)
      .map((argument) => argument.replaceAll(/\W/g, ""))
    const parameters = (words: readonly string[], options: Options): Parameters => [
      ...words.map((word, index) => [names[index] ?? names.at(-1) ?? "", word] as const),
      ...Object.entries(options).map(([name, value]) => [name, String(value)] as const),
    ]
    addReport<never, Options>(tool, ask, { ...verb, parameters }, (...given) =>
      text === undefined ? "" : `${text(...given)}\n`,
    )
  }
  addReport<{ mode: string }>(
    tool,
    ask,
    {
      name: "bootstrap <resume>",
      verb: "netstats",
      description: "print whether the node still joins; a join resumes by itself",
      parameters: ([word]) => {
        if (word !== "resume") throw new UsageError("expected: bootstrap resume")
        return []
      },
    },
    ({ mode }) =>
      mode === "JOINING"
        ? "Bootstrap is in progress: netstats shows how far it is.\n"
        : "Node is already bootstrapped.\n",
  )
}

function runningText({ isRunning }: { isRunning: boolean }): string {
  return isRunning ? "running" : "not running"
}

function tableText(header: readonly string[], rows: Rows): string {
  return columns([header, ...rows.map((row) => Object.values(row).map(String))])
}
