// Defines nodetool commands that send one request and print the response: as text in the style of Cassandra's nodetool,
// or with --format as JSON or YAML.
import type { Command } from "commander"
import { type Requester, type Parameters, UsageError, run } from "../../node/admin/admin-client.ts"
import type { ArgumentHelp } from "./common-arguments.ts"

export interface ReportCommand<Options, Result = never> {
  readonly name: string
  readonly alias?: string
  readonly description: string
  readonly arguments?: readonly ArgumentHelp[]
  /** Pairs of flags and help text. */
  readonly options?: readonly (readonly [string, string])[]
  /** The name of the admin operation, if it differs from the command's name. */
  readonly verb?: string
  /**
   * Converts the response to the structure that Cassandra's nodetool prints with --format, where it has one. Without
   * this, --format prints the response as it is.
   */
  readonly form?: (answer: Result) => unknown
  /** Builds the request's query parameters from the command line. May throw UsageError. */
  readonly parameters?: (args: readonly string[], options: Options) => Parameters
}

export type Format = "json" | "yaml"

export const FORMAT_HELP = "print the response as json or yaml"

/** One node's part in a command with --machine. */
export interface Session {
  readonly ask: Requester
  readonly hostId: string
  /** Reaches each node of the machine that responds. */
  readonly all: readonly Requester[]
  /** The same for all nodes. */
  readonly startedAtMs: number
  /** Takes what --format would print. */
  readonly collect: (result: unknown) => void
}

export type SessionRequester = Requester & { session?: Session | undefined }

/** Registers `command` with `tool`. `text` formats the response when --format is not given. */
export function addReport<Result, Options = unknown>(
  tool: Command,
  ask: SessionRequester,
  command: ReportCommand<Options, Result>,
  text: (answer: Result, options: Options, args: readonly string[]) => string,
): void {
  const added = tool.command(command.name).description(command.description)
  if (command.alias !== undefined) added.alias(command.alias)
  for (const [syntax, description] of command.arguments ?? []) added.argument(syntax, description)
  for (const [flags, description] of command.options ?? []) added.option(flags, description)
  added.option("-F, --format <format>", FORMAT_HELP).action((...given: unknown[]) =>
    run(async () => {
      const options = added.opts<Options & { format?: string }>()
      const args = given
        .slice(0, -2)
        .flat()
        .filter((arg) => arg !== undefined) as string[]
      const { format } = options
      if (format !== undefined && format !== "json" && format !== "yaml")
        throw new UsageError("arguments for -F are json,yaml only.")
      const answer = await ask(command.verb ?? added.name(), command.parameters?.(args, options) ?? [])
      if (format === undefined) process.stdout.write(text(answer as Result, options, args))
      else await printResult(ask, command.form === undefined ? answer : command.form(answer as Result), format)
    }),
  )
}

export async function printResult({ session }: SessionRequester, result: unknown, format: Format): Promise<void> {
  if (session === undefined) process.stdout.write(await formatted(result, format))
  else session.collect(result)
}

export async function formatted(answer: unknown, format: Format): Promise<string> {
  return format === "json" ? `${JSON.stringify(answer, null, 2)}\n` : (await import("yaml")).stringify(answer)
}
