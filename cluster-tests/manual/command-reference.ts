// Describes every command and its options in Markdown, with the texts of --help.
import { type Command, Help, type Option } from "commander"
import { FAULT_USAGE } from "../../node/faults/fault-parser.ts"
import { commandParsers } from "../surface/commands.ts"

const HELP = new Help()

/** Returns the paragraphs of the page. */
export async function commandReference(): Promise<string[]> {
  const { program, own } = await commandParsers()
  const commands = subcommandsOf(program)
  const contents = commands.map((each) => [`[${each.name()}](#${each.name()})`, purposeOf(each)])
  return [
    ...table(["Command", "Purpose"], contents),
    ...commands.flatMap((command) => {
      const name = command.name()
      const heading = `## ${name}`
      if (name === "node") return [heading, "[Settings](settings.md) lists the options of `belvedere node`."]
      if (name !== "fault") return [heading, ...section(name, own.get(name) ?? command)]
      const examples = FAULT_USAGE.map(([usage, effect]) => [`\`fault ${usage}\``, escaped(effect)])
      const guide = "[Fault injection](../operations/faults.md) also explains how to list and heal faults."
      return [heading, ...table(["Example", "Effect"], examples), guide]
    }),
  ]
}

export function optionsOf(command: Command): Option[] {
  return command.options.filter(({ hidden }) => !hidden)
}

export function optionText(option: Option): string {
  return escaped(HELP.optionDescription(option).replace(/ \(default: (false|\[\])\)/, ""))
}

/** Returns one paragraph, or none if there are no rows. */
export function table(header: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`
  return rows.length === 0 ? [] : [[line(header), `${"|---".repeat(header.length)}|`, ...rows.map(line)].join("\n")]
}

/** An option that all subcommands have is listed once. */
function section(path: string, command: Command): string[] {
  const subcommands = subcommandsOf(command)
  const [first = [], ...others] = subcommands.map(parameterRows)
  const has = (rows: string[][], row: string[]): boolean => rows.some((each) => each[0] === row[0])
  const shared = first.filter((row) => others.every((rows) => has(rows, row)))
  const rows = subcommands.flatMap((each) => [
    [`**\`${usageOf([each.name(), ...each.aliases()].join("|"), each)}\`**`, purposeOf(each)],
    ...parameterRows(each)
      .filter((row) => !has(shared, row))
      .map(([name, text = ""]) => [`&emsp;${name}`, text]),
  ])
  return [
    `\`belvedere ${usageOf(path, command)}\``,
    ...table(["Argument or option", "Meaning"], [...parameterRows(command), ...shared]),
    ...table(["Command and its options", "Meaning"], rows),
  ]
}

function parameterRows(command: Command): string[][] {
  const described = command.registeredArguments.filter(({ description }) => description !== "")
  return [
    ...described.map((argument) => [`\`${argument.name()}\``, escaped(HELP.argumentDescription(argument))]),
    ...optionsOf(command).map((option) => [`\`${option.flags}\``, optionText(option)]),
  ]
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

function escaped(text: string): string {
  return text.replaceAll(/[<*]/g, "\\$&").replaceAll(/\s+/g, " ")
}
