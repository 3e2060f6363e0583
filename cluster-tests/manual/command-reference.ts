// Lists every command and its options in Markdown, with the texts of --help. An option that several commands have is
// described only the first time. What Cassandra's users know from cqlsh and nodetool is listed without a description.
import { type Command, Help, type Option } from "commander"
import { FAULT_USAGE } from "../../node/faults/fault-parser.ts"
import { commandParsers } from "../surface/commands.ts"

type Row = readonly [name: string, meaning: string]

const HELP = new Help()
/** The commands that Cassandra's nodetool lacks, or whose options need a description. */
const OWN_NODETOOL_COMMANDS = new Set([
  ..."import listloads endload refill repair decommission removenode forcerecovery confirmclock".split(" "),
  ..."abortmovement abortbootstrap abortdecommission abortmove abortreplication abortrebuild".split(" "),
  ..."operations canceloperation setactivitylog".split(" "),
])

/** Returns the paragraphs of the page. */
export async function commandReference(): Promise<string[]> {
  const { program, own } = await commandParsers()
  const commands = subcommandsOf(program)
  const contents = commands.map((each) => [`[${each.name()}](#${each.name()})`, purposeOf(each)])
  const describedIn = new Map<string, string>()
  const sections = commands.flatMap((each) => {
    const name = each.name()
    return [`## ${name}`, ...section(name, own.get(name) ?? each, describedIn)]
  })
  return [...table(["Command", "Purpose"], contents), ...sections]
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

/** `describedIn` has the command under which each row was first printed. */
function section(name: string, command: Command, describedIn: Map<string, string>): string[] {
  switch (name) {
    case "node":
      return ["[Settings](settings.md) lists the options of `belvedere node`."]
    case "cqlsh":
      return ["See [shell](#shell)."]
    case "shell": {
      const flags = optionsOf(command).map((option) => `\`${synopsisOf(option)}\``)
      const introduction = "[The shell](shell.md) takes these options, most of which are cqlsh's:"
      return [`\`belvedere ${usageOf(name, command)}\``, introduction, flags.join(",\n")]
    }
    case "fault": {
      const examples = FAULT_USAGE.map(([usage, effect]) => [`\`${usage}\``, escaped(effect)])
      const guide = "[Fault injection](../operations/faults.md) explains how to list and heal faults."
      return ["`belvedere fault <arguments...>`", ...table(["Example", "Effect"], examples), guide]
    }
    default:
      return commandSection(name, command, describedIn)
  }
}

function commandSection(name: string, command: Command, describedIn: Map<string, string>): string[] {
  const subcommands = subcommandsOf(command)
  const [first = [], ...others] = subcommands.map(parameterRows)
  const common = first.filter((row) => others.every((rows) => rows.some(([each]) => each === row[0])))
  const groups = Map.groupBy([...parameterRows(command), ...common], (row) => describedIn.get(row.join()) ?? name)
  const rows = groups.get(name) ?? []
  for (const row of rows) describedIn.set(row.join(), name)
  const references = [...groups]
    .filter(([other]) => other !== name)
    .map(([other, shared]) => `See [${other}](#${other}) for ${shared.map(([each]) => each).join(", ")}.`)
  const familiar = subcommands.filter((each) => name === "nodetool" && !OWN_NODETOOL_COMMANDS.has(each.name()))
  const described = subcommands.filter((each) => !familiar.includes(each))
  return [
    `\`belvedere ${usageOf(name, command)}\``,
    ...table(["Parameter", "Meaning"], rows),
    ...references,
    ...table(["Command", "Meaning"], subcommandRows(described, common)),
    ...synopses(familiar),
  ]
}

/** An option that an earlier subcommand has too appears only in the usage. */
function subcommandRows(subcommands: readonly Command[], common: readonly Row[]): Row[] {
  return subcommands.flatMap((command, index): Row[] => {
    const earlier = subcommands.slice(0, index).flatMap(parameterRows)
    const isRepeated = (row: Row): boolean => earlier.some((each) => each.join() === row.join())
    const rows = parameterRows(command).filter(([name]) => !common.some(([each]) => each === name))
    const repeated = rows.filter(isRepeated).map(([name]) => ` ${name}`)
    return [
      [`**\`${usageOf(namesOf(command), command)}\`**${repeated.join("")}`, purposeOf(command)],
      ...rows.filter((row) => !isRepeated(row)).map(([name, meaning]): Row => [`&emsp;${name}`, meaning]),
    ]
  })
}

function synopses(commands: readonly Command[]): string[] {
  if (commands.length === 0) return []
  const lines = commands.map((command) => {
    const options = optionsOf(command).map((option) => `[${synopsisOf(option)}]`)
    return [usageOf(namesOf(command), command), ...options].join(" ")
  })
  return [
    "The other commands follow Cassandra's, with [some differences](nodetool.md#notes-on-commands):",
    ["```text", ...lines.toSorted(), "```"].join("\n"),
  ]
}

function parameterRows(command: Command): Row[] {
  const described = command.registeredArguments.filter(({ description }) => description !== "")
  return [
    ...described.map((argument): Row => [`\`${argument.name()}\``, escaped(HELP.argumentDescription(argument))]),
    ...optionsOf(command).map((option): Row => [`\`${option.flags}\``, optionText(option)]),
  ]
}

function synopsisOf({ flags }: Option): string {
  return flags.replace(", ", "|")
}

function namesOf(command: Command): string {
  return [command.name(), ...command.aliases()].join("|")
}

function subcommandsOf(command: Command): Command[] {
  return HELP.visibleCommands(command).filter((each) => each.name() !== "help")
}

function usageOf(path: string, command: Command): string {
  return `${path} ${command.usage()}`.replace(" [options]", "").trim()
}

function purposeOf(command: Command): string {
  return escaped(command.description().replace(/: [\w-]+ --help$| \(node1 has the first address\)$/, ""))
}

function escaped(text: string): string {
  return text.replaceAll(/[<*]/g, "\\$&").replaceAll(/\s+/g, " ")
}
