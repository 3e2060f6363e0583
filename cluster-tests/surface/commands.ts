// Lists the commands, aliases, flags and flag choices, for the public surface test. They are read from the parsers
// themselves, so that hidden ones are included.
import { Command } from "commander"
import { vi } from "vitest"
import { FAULT_USAGE } from "../../node/faults/fault-parser.ts"
import { main } from "../../cli/main.ts"

/** `cqlsh` has the parser of `shell`, and `fault` does not use commander. */
const WITHOUT_PARSER = new Set(["cqlsh", "fault"])

/** Returns the main parser, and by name the parsers of the commands that have their own. */
export async function commandParsers(): Promise<{ program: Command; own: Map<string, Command> }> {
  const program = await parserOf(() => main(["node", "belvedere"]))
  const own = new Map<string, Command>()
  for (const command of program.commands) {
    const hasOwnParser = command.registeredArguments[0]?.name() === "args" && !WITHOUT_PARSER.has(command.name())
    if (!hasOwnParser) continue
    const parseAsync = Command.prototype.parseAsync.bind(command)
    own.set(command.name(), await parserOf(() => parseAsync([], { from: "user" })))
  }
  return { program, own }
}

export async function commandLines(): Promise<string[]> {
  const { program, own } = await commandParsers()
  const lines = linesOf("belvedere", program)
  for (const [name, parser] of own) lines.push(...linesOf(`belvedere ${name}`, parser))
  for (const usage of FAULT_USAGE) {
    const name = `command belvedere fault ${usage[0].split(" ")[0]}`
    lines.push(name, ...(usage.join(" ").match(/--[a-z-]+/g) ?? []).map((flag) => `${name} ${flag}`))
  }
  return lines
}

/** Runs `start` with parsing stubbed out, and returns the parser that it built. */
async function parserOf(start: () => Promise<unknown>): Promise<Command> {
  const parseAsync = vi.spyOn(Command.prototype, "parseAsync").mockImplementation(async () => new Command())
  // Throw from the synchronous form, or its caller would continue and run the command.
  const parse = vi.spyOn(Command.prototype, "parse").mockImplementation(() => {
    throw new Error("not parsed")
  })
  const cause = await start().catch((error: unknown) => error)
  const [parser] = [...parseAsync.mock.contexts, ...parse.mock.contexts]
  parseAsync.mockRestore()
  parse.mockRestore()
  if (!(parser instanceof Command)) throw new Error("the command has no parser", { cause })
  return parser
}

function linesOf(path: string, command: Command): string[] {
  const flags = command.options.flatMap(({ short, long, argChoices = [] }) => [
    ...[short, long].filter((flag) => flag !== undefined),
    ...argChoices.map((choice) => `${long} ${choice}`),
  ])
  return [
    `command ${path}`,
    ...flags.map((flag) => `command ${path} ${flag}`),
    ...command.commands.flatMap((each) => [
      ...linesOf(`${path} ${each.name()}`, each),
      ...each.aliases().map((alias) => `command ${path} ${alias}`),
    ]),
  ]
}
