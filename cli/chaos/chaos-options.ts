// The command line of `belvedere chaos`.
import { Command, InvalidArgumentError, Option } from "commander"
import { parseDuration } from "../../node/faults/fault-parser.ts"
import type { Layout } from "../../node/members/local-layout.ts"
import { commandText, shellWord } from "../local/command-text.ts"
import { integer } from "../options/integer-option.ts"
import { directoryPath } from "../options/path-option.ts"
import type { Secrets } from "./findings/secrets.ts"
import type { FailurePolicy } from "./report/report.ts"
import { EXIT } from "./run/user-command.ts"
import { PROFILE_NAMES, type Profile } from "./schedule/profiles.ts"
import { MAX_DURATION_MS, MAX_NODES, MAX_SEED, MIN_NODES } from "./schedule/schedule.ts"

export interface ChaosOptions extends FailurePolicy, Partial<Layout> {
  readonly command: readonly string[]
  readonly profile: Profile
  readonly seed?: number
  readonly runs: number
  readonly init?: string
  readonly nodes: number
  readonly nativePort?: number
  readonly nodeOption?: readonly string[]
  readonly replay?: string
  readonly shrink?: true
  /** In milliseconds. */
  readonly timeout?: number
  readonly steer: boolean
  readonly showSecrets?: true
  readonly report: string
  readonly json?: true
}

const MAX_RUNS = 1000
/** These would attach the temporary nodes to existing data or to another cluster, or hide them from chaos. */
const LOCATION_OPTION = /^--(?:data|seeds|address|admin-address|(?:native|listen|admin)-port)(?:=|$)/
const HELP = `
Example:
  belvedere chaos --seed 7 --init schema.cql -- mvn test

Profiles:
  survivable  slow links, disks and replies, and short pauses: no errors at QUORUM
  timeouts    errors and dropped connections, before or after a write is applied
  partitions  isolated nodes and data centres, cut links and lost messages
  bandwidth   2 Mbit/s between all nodes, or 200 kbit/s between two
  views       asynchronous views lag behind their tables
  all         all of these, and nodes that are stopped or killed
  none        only the faults that the command injects through the control API

The command finds the cluster in BELVEDERE_CONTACT_POINTS (host:port,...), or in
BELVEDERE_HOST and BELVEDERE_PORT. A seed repeats the faults, not the
application's timing. The exit code is the command's, or 125 if chaos itself fails.`

/** Prints the error and exits if the arguments are invalid. */
export function parseChaosOptions(args: readonly string[]): ChaosOptions {
  const tool = new Command("belvedere chaos")
    .description("run a command against a new cluster under faults, and report the application's mistakes")
    .usage("[options] -- <command...>")
    .argument("<command...>", "the program and its arguments; no shell interprets them")
    .addOption(new Option("--profile <name>", "the faults to inject").choices(PROFILE_NAMES).default("survivable"))
    .option("--seed <number>", "seed of the first run (default: random)", integer(0, MAX_SEED))
    .option("--no-steer", "do not aim additional faults at suspect writes")
    .option("--runs <count>", "try this many consecutive seeds, or replay this often", integer(1, MAX_RUNS), 1)
    .option("--init <path>", "run a CQL script, or a directory of them, before the command")
    .option("--nodes <count>", "number of nodes", integer(MIN_NODES, MAX_NODES), 3)
    .option("--data-centers <count>", "assign nodes round-robin to datacenter1, datacenter2 …", integer(1, MAX_NODES))
    .option(
      "--racks <count>",
      "assign the nodes of each data centre round-robin to rack1, rack2 …",
      integer(1, MAX_NODES),
    )
    .option("--native-port <port>", "client port (default: a free one)", integer(1, 65535 - MAX_NODES))
    .option("--node-option <option>", "an option of `belvedere node`, as one word; repeatable", addNodeOption)
    .addOption(
      new Option("--replay <file>", "use a saved schedule").conflicts([
        "profile",
        "seed",
        "nodes",
        "dataCenters",
        "racks",
        "steer",
      ]),
    )
    .option("--shrink", "stop at the first failing run, and remove the faults that it does not need")
    .option("--timeout <time>", "end the command after this time, such as 90s or 10m", duration)
    .option("--fail-on-findings", "exit with code 1 if the command succeeds but has findings that are not inferred")
    .option("--fail-on-inferences", "like --fail-on-findings, but inferred findings count too")
    .option("--show-secrets", "show the values of masked and secret-looking columns in reports")
    .option(
      "--report <directory>",
      "directory for reports (text, JSON, HTML, JUnit XML) and failing schedules",
      directoryPath,
      "chaos-report",
    )
    .option("--json", "print the report as JSON, and the command's output to standard error")
    .addHelpText("after", HELP)
    .showHelpAfterError("(--help lists the options)")
    .passThroughOptions()
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT.chaosFailed))
    .parse(args, { from: "user" })
  if (tool.args[0] === "") tool.error("error: the command is an empty string")
  const options = tool.opts<ChaosOptions>()
  if ((options.dataCenters ?? 1) > options.nodes) tool.error("error: --data-centers must not exceed --nodes")
  return { ...options, command: tool.args }
}

/** Returns the command line that runs the same command on the same kind of cluster, under the schedule in `file`. */
export function replayCommand(options: ChaosOptions, file: string, secrets: Secrets): string {
  const { init, nativePort, timeout, nodeOption = [], failOnFindings, failOnInferences, command } = options
  const args = [
    ["--replay", file],
    init === undefined ? [] : ["--init", init],
    nativePort === undefined ? [] : ["--native-port", String(nativePort)],
    timeout === undefined ? [] : ["--timeout", `${timeout}ms`],
    secrets.words(nodeOption).map((option) => `--node-option=${option}`),
    failOnFindings === true ? ["--fail-on-findings"] : [],
    failOnInferences === true ? ["--fail-on-inferences"] : [],
    ["--", ...secrets.words(command)],
  ]
  return `${commandText("chaos")} ${args.flat().map(shellWord).join(" ")}`
}

function addNodeOption(value: string, before: readonly string[] = []): string[] {
  if (LOCATION_OPTION.test(value)) throw new InvalidArgumentError("chaos sets this option for each node")
  return [...before, value]
}

function duration(text: string): number {
  try {
    const ms = parseDuration(text)
    if (ms < 1 || ms > MAX_DURATION_MS) throw new Error("expected a time from 1ms to 7d")
    return ms
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message)
  }
}
