// Lists every command with its arguments and options in Markdown, with the texts of --help. What several
// commands share stands once, and the others refer to it.
import { type Argument, type Command, Help, type Option } from "commander"
import { OTHER_USAGE } from "../../cli/local/fault-command.ts"
import { type Scope, scopeOf } from "../../cli/nodetool/command-scopes.ts"
import { COMMANDS } from "../../cli/shell/commands/command-table.ts"
import { TUNING } from "../../cli/shell/copy/copy-options.ts"
import { COPY_OPTIONS } from "../../cli/shell/copy/option-descriptions.ts"
import { FAULT_USAGE } from "../../node/faults/fault-parser.ts"
import { commandParsers } from "../surface/commands.ts"
import { codeList, escaped, table, textBlock } from "./markdown.ts"

type Row = readonly [name: string, meaning: string]
type Named = readonly [name: string, command: Command]

const HELP = new Help()
/** These only pass their arguments on, to a parser that is not commander or is that of another command. */
const PASSING_ON = ["cqlsh", "fault"]
/** Every other command runs on each node. */
const SCOPES: readonly (readonly [effect: string, scopes: readonly Scope[]])[] = [
  ["Run on all nodes at once", ["together"]],
  ["Run only once", ["cluster", "own"]],
  ["Are refused", ["single"]],
]

/** Returns the paragraphs of the page. */
export async function commandReference(): Promise<string[]> {
  const { program, own } = await commandParsers()
  const commands = subcommandsOf(program)
  const contents = commands.map((each) => [`[${each.name()}](#${each.name()})`, purposeOf(each)])
  const parsers = commands.map((each): Named => [each.name(), own.get(each.name()) ?? each])
  const sections = parsers.flatMap(([name, command], index) => [
    `## ${name}`,
    ...section(
      name,
      command,
      parsers.slice(0, index).filter(([earlier]) => earlier !== "node"),
    ),
  ])
  return [...table(["Command", "Purpose"], contents), ...sections]
}

/** Returns the paragraphs on the commands that the shell's HELP lists. */
export function shellReference(): string[] {
  const commands = [...COMMANDS.values()].map(({ usage, help }) => `${usage}\n  ${help}`)
  const options = Object.entries(COPY_OPTIONS).flatMap(([direction, descriptions]) =>
    Object.entries(descriptions).map(([name, text]) => [
      `\`${name.toUpperCase()}\``,
      direction === "both" ? direction : `\`${direction.toUpperCase()}\``,
      escaped(text),
    ]),
  )
  return [
    textBlock(commands.join("\n\n")),
    "## Options of COPY",
    ...table(["Option", "Direction", "Meaning"], options),
    `These tune cqlsh's worker processes, and are accepted without effect:\n${codeList(TUNING.toUpperCase().split(" "))}.`,
  ]
}

/** Returns the commands, arguments and options that have no description, including hidden ones. */
export async function undescribedCommands(): Promise<string[]> {
  const { program, own } = await commandParsers()
  const check = (path: string, command: Command): string[] => [
    ...(command.description() === "" ? [path] : []),
    ...command.registeredArguments.flatMap((each) => (each.description === "" ? `${path} ${each.name()}` : [])),
    ...command.options.flatMap((each) => (each.description === "" ? `${path} ${each.flags}` : [])),
    ...command.commands.flatMap((each) => check(`${path} ${each.name()}`, each)),
  ]
  return [
    ...program.commands
      .filter((each) => !PASSING_ON.includes(each.name()))
      .flatMap((each) => check(each.name(), own.get(each.name()) ?? each)),
    ...[...FAULT_USAGE, ...OTHER_USAGE].flatMap(([usage, effect]) => (effect === "" ? `fault ${usage}` : [])),
    ...[...COMMANDS].flatMap(([name, { help }]) => (help === "" ? `shell ${name}` : [])),
    ...Object.values(COPY_OPTIONS).flatMap((texts) => Object.keys(texts).filter((name) => texts[name] === "")),
  ]
}

export function optionText(option: Option): string {
  return escaped(HELP.optionDescription(option).replace(/ \(default: (false|\[\])\)/, ""))
}

function section(name: string, command: Command, earlier: readonly Named[]): string[] {
  switch (name) {
    case "node":
      return ["[Settings](settings.md) lists the options of `belvedere node`."]
    case "cqlsh":
      return ["See [shell](#shell)."]
    case "shell":
      return [...commandSection(name, command, earlier), "[The shell](shell.md) describes its commands."]
    case "fault": {
      const examples = [...FAULT_USAGE, ...OTHER_USAGE].map(([usage, effect]) => [`\`${usage}\``, escaped(effect)])
      const guide = "[Fault injection](../operations/faults.md) explains them."
      return ["`belvedere fault <arguments...> [--data <directory>]`", ...table(["Example", "Effect"], examples), guide]
    }
    case "nodetool":
      return nodetoolSection(command)
    default:
      return commandSection(name, command, earlier)
  }
}

function commandSection(name: string, command: Command, earlier: readonly Named[]): string[] {
  const rows = [...command.registeredArguments.map(argumentRow), ...optionRows(command.options, earlier)]
  return [
    `\`belvedere ${usageOf(name, command)}\``,
    ...table(["Parameter", "Meaning"], rows),
    ...subcommandTables(subcommandsOf(command), earlier),
  ]
}

function nodetoolSection(tool: Command): string[] {
  const subcommands = subcommandsOf(tool).toSorted((a, b) => (a.name() < b.name() ? -1 : 1))
  const names = subcommands.map((each) => each.name())
  const scopeRows = SCOPES.map(([effect, scopes]) => [
    codeList(names.filter((name) => scopes.includes(scopeOf(name)!))),
    effect,
  ])
  return [
    `\`belvedere ${usageOf("nodetool", tool)}\``,
    "[nodetool](nodetool.md) has the exit codes, and the differences from Cassandra's. These options precede the command:",
    ...table(["Parameter", "Meaning"], tool.options.map(optionRow)),
    ...subcommandTables(subcommands, []),
    "With [`--machine`](nodetool.md#a-whole-machine), a command runs on each node, except for these:",
    ...table(["Commands", "With `--machine`"], scopeRows),
  ]
}

function subcommandTables(commands: readonly Command[], earlier: readonly Named[]): string[] {
  const options = commonOptions(commands)
  const usual = usualArguments(commands)
  const shared = [...optionRows(options, earlier), ...[...usual].map(([usage, meaning]) => [`\`${usage}\``, meaning])]
  const rows = commands.flatMap((command) => {
    const parameters = [
      ...command.registeredArguments
        .filter((each) => usual.get(usageOfArgument(each)) !== argumentText(each))
        .map(argumentRow),
      ...command.options.filter((option) => !includes(options, option)).map(optionRow),
    ]
    return [
      [`**\`${usageOf([command.name(), ...command.aliases()].join("|"), command)}\`**`, purposeOf(command)],
      ...parameters.map(([name, meaning]) => [`&emsp;${name}`, meaning]),
    ]
  })
  const introduction = [
    ...(options.length > 0 ? ["Every command takes these options after its name."] : []),
    ...(usual.size > 0 ? ["An argument has the meaning given here, unless its command gives another."] : []),
  ].join(" ")
  return [
    ...(shared.length > 0 ? [introduction] : []),
    ...table(["Parameter", "Meaning"], shared),
    ...table(["Command", "Meaning"], rows),
  ]
}

/** Maps the usage of an argument, such as `[keyspace]`, to its most frequent meaning, if several commands have that. */
function usualArguments(commands: readonly Command[]): Map<string, string> {
  const byUsage = Map.groupBy(
    commands.flatMap((each) => each.registeredArguments),
    usageOfArgument,
  )
  const usual = new Map<string, string>()
  for (const [usage, all] of byUsage) {
    const [meaning, uses] = [...Map.groupBy(all, argumentText)].toSorted(([, a], [, b]) => b.length - a.length)[0]!
    if (uses.length > 1) usual.set(usage, meaning)
  }
  return usual
}

/** Returns the options that all of the commands have, with the same meaning. */
function commonOptions(commands: readonly Command[]): Option[] {
  return (commands[0]?.options ?? []).filter((option) => commands.every(({ options }) => includes(options, option)))
}

function includes(options: readonly Option[], { flags, description, defaultValue }: Option): boolean {
  return options.some(
    (each) => each.flags === flags && each.description === description && each.defaultValue === defaultValue,
  )
}

/** If an earlier command has several of the options, with the same meanings, one row refers to that command. */
function optionRows(options: readonly Option[], earlier: readonly Named[]): Row[] {
  const [closest] = earlier
    .map(([name, command]) => ({ name, same: options.filter((option) => includes(command.options, option)) }))
    .toSorted((a, b) => b.same.length - a.same.length)
  if (closest === undefined || closest.same.length < 2) return options.map(optionRow)
  const { name, same } = closest
  return [
    ...options.filter((option) => !same.includes(option)).map(optionRow),
    [codeList(same.map(({ flags }) => flags)), `as for [${name}](#${name})`],
  ]
}

function argumentRow(argument: Argument): Row {
  return [`\`${argument.name()}\``, argumentText(argument)]
}

function argumentText(argument: Argument): string {
  return escaped(HELP.argumentDescription(argument))
}

function usageOfArgument(argument: Argument): string {
  const name = argument.name() + (argument.variadic ? "..." : "")
  return argument.required ? `<${name}>` : `[${name}]`
}

function optionRow(option: Option): Row {
  return [`\`${option.flags}\``, optionText(option)]
}

function subcommandsOf(command: Command): Command[] {
  return HELP.visibleCommands(command).filter((each) => each.name() !== "help")
}

function usageOf(path: string, command: Command): string {
  return `${path} ${command.usage()}`.replace(" [options]", "").trim()
}

function purposeOf(command: Command): string {
  return escaped(command.description().replace(/: [\w-]+ --help$/, ""))
}
