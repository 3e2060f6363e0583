// Lists every command with its arguments and options in Markdown, with the texts of --help.
import { type Command, Help, type Option } from "commander"
import { OTHER_USAGE } from "../../cli/local/fault-command.ts"
import { type Scope, scopeOf } from "../../cli/nodetool/command-scopes.ts"
import { COMMANDS } from "../../cli/shell/commands/command-table.ts"
import { TUNING } from "../../cli/shell/copy/copy-options.ts"
import { COPY_OPTIONS } from "../../cli/shell/copy/option-descriptions.ts"
import { FAULT_USAGE } from "../../node/faults/fault-parser.ts"
import { commandParsers } from "../surface/commands.ts"
import { codeList, escaped, table, textBlock } from "./markdown.ts"

type Row = readonly [name: string, meaning: string]

const HELP = new Help()
/** These only pass their arguments on, to a parser that is not commander or is that of another command. */
const PASSING_ON = ["cqlsh", "fault"]
const SCOPE_TEXTS: Readonly<Record<Scope, string>> = {
  each: "each node",
  together: "all at once",
  cluster: "once",
  own: "once",
  single: "refused",
}

/** Returns the paragraphs of the page. */
export async function commandReference(): Promise<string[]> {
  const { program, own } = await commandParsers()
  const commands = subcommandsOf(program)
  const contents = commands.map((each) => [`[${each.name()}](#${each.name()})`, purposeOf(each)])
  const sections = commands.flatMap((each) => [
    `## ${each.name()}`,
    ...section(each.name(), own.get(each.name()) ?? each),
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

function section(name: string, command: Command): string[] {
  switch (name) {
    case "node":
      return ["[Settings](settings.md) lists the options of `belvedere node`."]
    case "cqlsh":
      return ["See [shell](#shell)."]
    case "shell":
      return [...commandSection(name, command), "[The shell](shell.md) describes its commands."]
    case "fault": {
      const examples = [...FAULT_USAGE, ...OTHER_USAGE].map(([usage, effect]) => [`\`${usage}\``, escaped(effect)])
      const guide = "[Fault injection](../operations/faults.md) explains them."
      return ["`belvedere fault <arguments...> [--data <directory>]`", ...table(["Example", "Effect"], examples), guide]
    }
    case "nodetool":
      return nodetoolSection(command)
    default:
      return commandSection(name, command)
  }
}

function commandSection(name: string, command: Command): string[] {
  const subcommands = subcommandsOf(command)
  const common = commonOptions(subcommands)
  return [
    `\`belvedere ${usageOf(name, command)}\``,
    ...table(["Parameter", "Meaning"], parameterRows(command)),
    ...commonTable(common),
    ...table(
      ["Command", "Meaning"],
      subcommands.flatMap((each) => subcommandRows(each, common)),
    ),
  ]
}

function nodetoolSection(tool: Command): string[] {
  const subcommands = subcommandsOf(tool).toSorted((a, b) => (a.name() < b.name() ? -1 : 1))
  const common = commonOptions(subcommands)
  const rows = subcommands.flatMap((command) =>
    subcommandRows(command, common).map((row, index) => [
      ...row,
      index === 0 ? SCOPE_TEXTS[scopeOf(command.name())!] : "",
    ]),
  )
  return [
    `\`belvedere ${usageOf("nodetool", tool)}\``,
    "[nodetool](nodetool.md) has the exit codes, and the differences from Cassandra's. These options precede the command:",
    ...table(["Parameter", "Meaning"], parameterRows(tool)),
    ...commonTable(common),
    "The last column says how a command runs on [a whole machine](nodetool.md#a-whole-machine).",
    ...table(["Command", "Meaning", "With `--machine`"], rows),
  ]
}

function commonTable(common: readonly Option[]): string[] {
  if (common.length === 0) return []
  return [
    `Every command takes ${common.length === 1 ? "this" : "these"} after its name:`,
    ...table(["Parameter", "Meaning"], common.map(optionRow)),
  ]
}

/** Returns the options that all of the commands have, with the same meaning. */
function commonOptions(commands: readonly Command[]): Option[] {
  return (commands[0]?.options ?? []).filter((option) => commands.every(({ options }) => includes(options, option)))
}

function includes(options: readonly Option[], { flags, description }: Option): boolean {
  return options.some((each) => each.flags === flags && each.description === description)
}

function subcommandRows(command: Command, common: readonly Option[]): Row[] {
  const names = [command.name(), ...command.aliases()].join("|")
  return [
    [`**\`${usageOf(names, command)}\`**`, purposeOf(command)],
    ...parameterRows(command, common).map(([name, meaning]): Row => [`&emsp;${name}`, meaning]),
  ]
}

function parameterRows(command: Command, omitted: readonly Option[] = []): Row[] {
  return [
    ...command.registeredArguments.map((each): Row => [`\`${each.name()}\``, escaped(HELP.argumentDescription(each))]),
    ...command.options.filter((option) => !includes(omitted, option)).map(optionRow),
  ]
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
