// `belvedere nodetool`: the subset of Cassandra's nodetool that Belvedere supports, sent over a node's admin HTTP port.
// The exit codes match nodetool's: 1 for a usage error and 2 for an error on the node.
import { Command, Option } from "commander"
import { ownValue } from "../../data/support/own-value.ts"
import { DEFAULTS } from "../../node/settings/config.ts"
import { type PrintingRequester, type Target, askNode, run, usageText } from "../../node/admin/admin-client.ts"
import { addClusterCommands } from "./cluster-commands.ts"
import { addControlCommands } from "./control-commands.ts"
import { addMemberCommands } from "./member-commands.ts"
import { addNodeCommands } from "./node-commands.ts"
import { addOperationCommands } from "./operation-commands.ts"
import { addOwnershipCommands } from "./ownership-commands.ts"
import { addRecoveryCommand } from "./recovery-command.ts"
import { addVoterCommands } from "./voter-commands.ts"
import { addRefillCommand } from "./refill-command.ts"
import { addRepairCommand } from "./repair-command.ts"
import { FORMAT_HELP, type Format, type Session, type SessionRequester, printResult } from "./report.ts"
import { addSnapshotCommands } from "./snapshot-commands.ts"
import { addStatisticsCommands } from "./statistics-commands.ts"
import { addTableCommands } from "./table-commands.ts"
import { withMemberNames } from "./member-name.ts"
import { scopeOf } from "./command-scopes.ts"
import { noteOmittedNodes, runOnMachine } from "./whole-machine.ts"

/** Maps nodetool's multi-letter short options, which commander does not support, to long options. */
const LONG_NAMES: Readonly<Record<string, string>> = {
  "-kt": "--kt-list",
  "-ks": "--keyspace",
  "-sf": "--skip-flush",
  "-pw": "--password",
  "-pwf": "--password-file",
  "-pp": "--print-port",
  "-id": "--compaction-id",
  "-hosts": "--in-hosts",
  "-dc": "--in-dc",
  "-seq": "--sequential",
  "-full": "--full",
  "-pr": "--partitioner-range",
  "-st": "--start-token",
  "-et": "--end-token",
}

/** Runs nodetool with the arguments that follow `nodetool` on the command line, and sets the exit code. */
export async function runNodetool(args: readonly string[]): Promise<void> {
  const words = args.map((arg) => ownValue(LONG_NAMES, arg) ?? arg)
  // --machine may come before or after the command's name.
  const end = words.includes("--") ? words.indexOf("--") : words.length
  const rest = words.filter((word, index) => word !== "--machine" || index > end)
  const isMachine = rest.length < words.length
  const parse = (tool: Command): Promise<Command> => tool.parseAsync(rest, { from: "user" })
  const tool = nodetoolCommand()
  for (const command of tool.commands) {
    const name = command.name()
    const scope = scopeOf(name)
    if (scope === "cluster") continue
    if (scope === "own") command.setOptionValue("machine", isMachine)
    else if (scope !== "each" && scope !== "together") {
      if (isMachine) command.action(() => command.error(`${name} applies to single nodes, and does not take --machine`))
    } else if (isMachine) {
      const each = {
        name,
        isTogether: scope === "together",
        run: (session: Session) => parse(nodetoolCommand(session)),
      }
      command.action(() =>
        run(() => runOnMachine(tool.opts<Target>(), { ...each, format: command.opts<{ format?: Format }>().format })),
      )
    } else command.hook("preAction", () => noteOmittedNodes(tool.opts<Target>(), name))
  }
  await parse(tool)
}

/**
 * Creates a hidden option that has no effect. The admin port has no user accounts, but scripts written for Cassandra's
 * nodetool pass credentials anyway.
 */
function ignored(flags: string): Option {
  const short = Object.keys(LONG_NAMES).find((name) => LONG_NAMES[name] === flags.split(" ")[0])
  return new Option(
    flags,
    `accepted for compatibility and ignored${short === undefined ? "" : ` (${short})`}`,
  ).hideHelp()
}

export function nodetoolCommand(session?: Session): Command {
  const tool = new Command("nodetool")
    .description("operate a node or a machine")
    .option("-h, --host <host>", "admin address of the node", "127.0.0.1")
    .option("-p, --port <port>", "admin port of the node", String(DEFAULTS.adminPort))
    .option("--machine", "cover every node of that node's machine, and fail if one is missed")
    .addOption(ignored("-u, --username <name>"))
    .addOption(ignored("--password <password>"))
    .addOption(ignored("--password-file <path>"))
    .addOption(ignored("--print-port"))
    .helpOption("--help")
    .configureOutput({
      writeErr: (text) => process.stdout.write(text),
      outputError: (text, write) => write(usageText(text.trim().replace(/^error: /, ""))),
    })
    .enablePositionalOptions()
  let format: Format | undefined
  let last: Record<string, unknown> | null = null
  const ask: PrintingRequester & SessionRequester = async (verb, parameters) => {
    const resolved = await withMemberNames(ask, verb, parameters)
    last = null
    return (last = await (session?.ask(verb, resolved) ?? askNode(tool.opts<Target>(), verb, resolved)))
  }
  ask.session = session
  ask.print = (text) => void (format === undefined && process.stdout.write(text))
  addTableCommands(tool, ask)
  addSnapshotCommands(tool, ask)
  addMemberCommands(tool, ask)
  addClusterCommands(tool, ask)
  addStatisticsCommands(tool, ask)
  addNodeCommands(tool, ask)
  addRepairCommand(tool, ask)
  addOperationCommands(tool, ask)
  addOwnershipCommands(tool, ask)
  addControlCommands(tool, ask)
  addVoterCommands(tool, ask)
  addRecoveryCommand(tool, ask)
  addRefillCommand(tool, ask)
  // Add --format to the commands that do not come from `addReport`. They may send several requests, so they print the
  // node's last response.
  for (const command of tool.commands.filter(({ options }) => !options.some(({ long }) => long === "--format"))) {
    command
      .addOption(new Option("-F, --format <format>", FORMAT_HELP).choices(["json", "yaml"]))
      .hook("preAction", () => void (format = command.opts<{ format?: Format }>().format))
      .hook(
        "postAction",
        async () => void (format !== undefined && last !== null && (await printResult(ask, last, format))),
      )
  }
  return tool
}
