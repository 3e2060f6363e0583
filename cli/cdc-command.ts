// `belvedere cdc`: a node's captured changes as JSON lines.
import { Command } from "commander"
import { run } from "../node/admin/admin-client.ts"
import { directoryPath } from "./options/path-option.ts"
import { type ReadOptions, readChanges } from "../node/cdc/change-reader.ts"

/** Sets the exit code: 1 for wrong usage, 2 when the changes cannot be read or printed. */
export async function runCdcCommand(words: readonly string[]): Promise<void> {
  await new Command("cdc")
    .description("print what was written to tables WITH cdc = true on one node, as JSON lines")
    .argument("[directory]", "the node's data directory", directoryPath, ".belvedere/node1")
    .option("--after <position>", "go on behind the change with this position")
    .option("-f, --follow", "wait for more")
    .option("--consume", "remove segments that are printed, so that the node has room for new ones")
    .action((directory: string, options: ReadOptions) => run(() => print(directory, options)))
    .parseAsync(words, { from: "user" })
}

async function print(directory: string, options: ReadOptions): Promise<void> {
  // The callback of the write is told, too.
  process.stdout.on("error", () => undefined)
  for await (const change of readChanges(directory, options)) {
    // Waited for: a segment must not be removed while its lines are in a buffer here.
    const error = await new Promise<NodeJS.ErrnoException | null | undefined>((resolve) =>
      process.stdout.write(`${JSON.stringify(change)}\n`, resolve),
    )
    if (error?.code === "EPIPE") return
    if (error) throw error
  }
}
