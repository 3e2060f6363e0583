// A command that asks one question and prints the answer: as nodetool's text, or with --format as the node's JSON or YAML.
import type { Command } from "commander"
import { type Ask, type Parameters, UsageError, run } from "../../node/admin/admin-client.ts"

export interface ReportCommand<Options, Answer = never> {
  /** Arguments included, as commander has them. */
  readonly name: string
  readonly alias?: string
  readonly description: string
  /** Flags and what they are for. */
  readonly options?: readonly (readonly [string, string])[]
  /** Of the node's operation, if the command has another name. */
  readonly verb?: string
  /** What --format prints, where Cassandra's nodetool has a form of its own for it; else it is what the node answered. */
  readonly form?: (answer: Answer) => unknown
  /** May throw UsageError. */
  readonly parameters?: (words: readonly string[], options: Options) => Parameters
}

export type Format = "json" | "yaml"

/** `text`: what is printed without --format. */
export function addReport<Answer, Options = unknown>(
  tool: Command,
  ask: Ask,
  command: ReportCommand<Options, Answer>,
  text: (answer: Answer, options: Options, words: readonly string[]) => string,
): void {
  const added = tool.command(command.name).description(command.description)
  if (command.alias !== undefined) added.alias(command.alias)
  for (const [flags, description] of command.options ?? []) added.option(flags, description)
  added.option("-F, --format <format>", "output format (json, yaml)").action((...given: unknown[]) =>
    run(async () => {
      const options = added.opts<Options & { format?: string }>()
      const words = given
        .slice(0, -2)
        .flat()
        .filter((word) => word !== undefined) as string[]
      const { format } = options
      if (format !== undefined && format !== "json" && format !== "yaml")
        throw new UsageError("arguments for -F are json,yaml only.")
      const answer = await ask(command.verb ?? added.name(), command.parameters?.(words, options) ?? [])
      process.stdout.write(
        format === undefined
          ? text(answer as Answer, options, words)
          : await formatted(command.form === undefined ? answer : command.form(answer as Answer), format),
      )
    }),
  )
}

export async function formatted(answer: unknown, format: Format): Promise<string> {
  return format === "json" ? `${JSON.stringify(answer, null, 2)}\n` : (await import("yaml")).stringify(answer)
}
