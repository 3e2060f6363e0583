// Lists the commands, aliases, flags and flag choices, for the public surface test. They are read from the parsers
// themselves, so that hidden ones are included.
import { Command } from "commander"
import { vi } from "vitest"
import { FAULT_USAGE } from "../../node/faults/fault-parser.ts"
import { main } from "../../cli/main.ts"

/** `cqlsh` passes its arguments to another program, and `fault` does not use commander. */
const WITHOUT_PARSER = new Set(["cqlsh", "fault"])

export async function commandLines(): Promise<string[]> {
  const program = await parserOf(() => main(["node", "belvedere"]))
  const lines = linesOf("belvedere", program)
  for (const command of program.commands) {
    const hasOwnParser = command.registeredArguments[0]?.name() === "args" && !WITHOUT_PARSER.has(command.name())
    if (!hasOwnParser) continue
    const parseAsync = Command.prototype.parseAsync.bind(command)
    lines.push(...linesOf(`belvedere ${command.name()}`, await parserOf(() => parseAsync([], { from: "user" }))))
  }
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
