// The nodetool commands for snapshots: snapshot, listsnapshots, clearsnapshot and import.
import type { Command } from "commander"
import {
  type Parameters,
  type PrintingRequester,
  type Requester,
  UsageError,
  run,
} from "../../node/admin/admin-client.ts"
import { KEYSPACE, TABLE, argumentOf } from "./common-arguments.ts"
import { type SessionRequester, addReport } from "./report.ts"
import { columns, sizeText } from "./text.ts"

/** One entry of the `listsnapshots` response. Property names are part of the JSON format. */
interface ListedSnapshot {
  readonly name: string
  readonly keyspace: string
  readonly table: string
  readonly trueSize: number
  readonly sizeOnDisk: number
  readonly createdAt: string
  /** Only on request. */
  readonly source?: string
  readonly exemptHosts?: readonly string[]
}

function snapshotTable({ snapshots }: { snapshots: readonly ListedSnapshot[] }): string {
  if (snapshots.length === 0) return "Snapshot Details: \nThere are no snapshots\n"
  const header = ["Snapshot name", "Keyspace name", "Column family name", "True size", "Size on disk", "Creation time"]
  const rows = snapshots.map(({ name, keyspace, table, trueSize, sizeOnDisk, createdAt }) => [
    name,
    keyspace,
    table,
    sizeText(trueSize),
    sizeText(sizeOnDisk),
    createdAt,
  ])
  const total = snapshots.reduce((sum, { trueSize }) => sum + trueSize, 0)
  return `Snapshot Details: \n${columns([header, ...rows])}\n\nTotal TrueDiskSpaceUsed: ${sizeText(total)}\n\n`
}

export function addSnapshotCommands(tool: Command, ask: PrintingRequester): void {
  tool
    .command("snapshot")
    .argument("[keyspaces...]", "only these keyspaces (default: all that users created)")
    .description("take a snapshot of keyspaces or tables on this node")
    .option("-t, --tag <tag>", "the snapshot's name (default: the current time)")
    .option("--kt-list <tables>", "instead of keyspaces, these tables as KEYSPACE.TABLE, comma separated (-kt)")
    .option("--skip-flush", "do not flush first; data that is only in memtables is left out (-sf)", false)
    .action((keyspaces: string[], options: { tag?: string; ktList?: string; skipFlush: boolean }) =>
      run(() => takeSnapshots(ask, keyspaces, options)),
    )
  addReport<{ snapshots: readonly ListedSnapshot[] }>(
    tool,
    ask,
    { name: "listsnapshots", description: "list the snapshots of this node" },
    snapshotTable,
  )
  tool
    .command("clearsnapshot")
    .argument("[keyspaces...]", "only from these keyspaces, which may have been dropped (default: all)")
    .description("remove snapshots from this node; needs either -t or --all")
    .option("-t <tag>", "the snapshot's name")
    .option("--all", "remove all snapshots", false)
    .action((keyspaces: string[], options: { t?: string; all: boolean }) =>
      run(async () => {
        const tag: Parameters = options.t === undefined ? [] : [["tag", options.t]]
        await ask("clearsnapshot", [
          ...tag,
          ...(options.all ? [["all", ""] as const] : []),
          ...keyspaces.map((name) => ["keyspace", name] as const),
        ])
        const where = keyspaces.length === 0 ? "[all keyspaces]" : `[${keyspaces.join(", ")}]`
        ask.print(
          `Requested clearing snapshot(s) for ${where} with ${options.t === undefined ? "[all snapshots]" : `snapshot name [${options.t}]`}\n`,
        )
      }),
    )
  addImportCommand(tool, ask)
  addLoadCommands(tool, ask)
}

function addImportCommand(tool: Command, ask: PrintingRequester): void {
  tool
    .command("import")
    .addArgument(argumentOf(KEYSPACE))
    .argument("<table>", "the table that gets the rows")
    .argument("<snapshot>", "name of the snapshot")
    .description("merge the rows of a local snapshot into the table; truncate first to get only the snapshot's rows")
    .option("--from <table>", "the [KEYSPACE.]TABLE of the snapshot, if it has another name")
    .option("--accept-loss", "import even if the snapshot has too few intact copies; deleted rows may return")
    .action(
      (keyspace: string, table: string, snapshot: string, { from, acceptLoss }: { from?: string; acceptLoss?: true }) =>
        run(async () => {
          const {
            rows,
            isSkipped,
            awaitedNodeNames,
            warnings = [],
          } = await ask("import", [
            ["keyspace", keyspace],
            ["table", table],
            ...(await ownPart(ask, snapshot, from?.includes(".") === true ? from : `${keyspace}.${from ?? table}`)),
            ...(from === undefined ? [] : [["from", from] as const]),
            ...(acceptLoss === undefined ? [] : [["accept-loss", ""] as const]),
          ])
          if (isSkipped === true) return ask.print(`Skipped: this node has no part in snapshot ${snapshot}\n`)
          for (const warning of warnings as string[]) process.stderr.write(`warning: ${warning}\n`)
          ask.print(`Imported ${String(rows)} rows of snapshot ${snapshot} into ${keyspace}.${table}\n`)
          const awaited = (awaitedNodeNames as string[]).join(", ")
          if (awaited !== "")
            process.stderr.write(
              `The load ends once ${awaited} have imported too, or with: nodetool endload ${keyspace} ${table}\n`,
            )
        }),
    )
}

function addLoadCommands(tool: Command, ask: PrintingRequester): void {
  tool
    .command("listloads")
    .description("list the tables whose restore or import has not ended")
    .action(() =>
      run(async () => {
        const loads = (await ask("listloads", []))["loads"] as { table: string; input: string }[]
        ask.print(
          loads.map(({ table, input }) => `${table} is being loaded from ${input}\n`).join("") ||
            "No table is being loaded\n",
        )
      }),
    )
  tool
    .command("endload")
    .addArgument(argumentOf(KEYSPACE))
    .addArgument(argumentOf(TABLE))
    .description("end or give up a restore or import; the table keeps its rows, and purges tombstones again")
    .action((keyspace: string, table: string) =>
      run(
        async () =>
          void (await ask("endload", [
            ["keyspace", keyspace],
            ["table", table],
          ])),
      ),
    )
}

/**
 * Names this node's part of a snapshot. Each node names an automatic snapshot by its own clock, so with --machine the name
 * on any of them stands for all. A node may lack a part only if the machine's other parts all exempt it.
 */
async function ownPart({ session }: SessionRequester, name: string, table: string): Promise<Parameters> {
  if (session === undefined) return [["snapshot", name]]
  const list = async (ask: Requester): Promise<ListedSnapshot[]> =>
    ((await ask("listsnapshots", [["sources", ""]]))["snapshots"] as ListedSnapshot[]).filter(
      (each) => `${each.keyspace}.${each.table}` === table,
    )
  const own = await list(session.ask)
  if (own.some((each) => each.name === name)) return [["snapshot", name]]
  const all = (await Promise.all(session.all.map(list))).flat()
  const sources = all.flatMap((each) => (each.name === name ? (each.source ?? []) : []))
  const isPart = ({ source = "" }: ListedSnapshot): boolean => sources.includes(source)
  const isExempt = sources.length > 0 && all.filter(isPart).every((each) => each.exemptHosts?.includes(session.hostId))
  return [
    ["snapshot", own.findLast(isPart)?.name ?? name],
    ...(isExempt ? [["optional-on", session.hostId] as const] : []),
  ]
}

async function takeSnapshots(
  ask: PrintingRequester & SessionRequester,
  keyspaces: readonly string[],
  options: { tag?: string; ktList?: string; skipFlush: boolean },
): Promise<void> {
  const tag = options.tag ?? String(ask.session?.startedAtMs ?? Date.now())
  const common: Parameters = [["tag", tag], ...(options.skipFlush ? [["skip-flush", ""] as const] : [])]
  const chosen = options.ktList === undefined ? [...keyspaces] : options.ktList.split(",")
  ask.print(
    `Requested creating snapshot(s) for [${chosen.length === 0 ? "all keyspaces" : chosen.join(", ")}] with snapshot name [${tag}] and options {skipFlush=${String(options.skipFlush)}}\n`,
  )
  if (options.ktList !== undefined) {
    for (const name of chosen) {
      const [keyspace, table, ...rest] = name.split(".")
      if (keyspace === undefined || table === undefined || rest.length > 0)
        throw new UsageError("Keyspace and table must be specified as keyspace.table")
      await ask("snapshot", [...common, ["keyspace", keyspace], ["table", table]])
    }
  } else if (keyspaces.length === 0) await ask("snapshot", common)
  else for (const keyspace of keyspaces) await ask("snapshot", [...common, ["keyspace", keyspace]])
  ask.print(`Snapshot directory: ${tag}\n`)
}
