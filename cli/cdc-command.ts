// The `belvedere cdc` command: prints a node's change data capture (CDC) log as JSON lines.
import { Command } from "commander"
import { run } from "../node/admin/admin-client.ts"
import { directoryPath } from "./options/path-option.ts"
import { type ReadOptions, readChanges } from "../node/cdc/change-reader.ts"

/** Runs the command. Sets the exit code to 1 for a usage error, and to 2 if the changes cannot be read or printed. */
export async function runCdcCommand(args: readonly string[]): Promise<void> {
  await new Command("cdc")
    .description("print a node's or a machine's writes to tables WITH cdc = true, as JSON lines")
    .argument("[directory]", "its data directory", directoryPath, ".belvedere/node1")
    .option("--after <position>", "resume after the change at this position")
    .option("-f, --follow", "keep running and print new changes")
    .option("--consume", "delete segments once they are printed, to free space for new ones")
    .action((directory: string, options: ReadOptions) => run(() => print(directory, options)))
    .parseAsync(args, { from: "user" })
}

async function print(directory: string, options: ReadOptions): Promise<void> {
  // Ignore the error event: the write callback below receives the same error.
  process.stdout.on("error", () => undefined)
  for await (const change of readChanges(directory, options)) {
    // Wait for each write, so that --consume never deletes a segment whose lines are still buffered in this process.
    const error = await new Promise<NodeJS.ErrnoException | null | undefined>((resolve) =>
      process.stdout.write(`${JSON.stringify(change)}\n`, resolve),
    )
    if (error?.code === "EPIPE") return
    if (error) throw error
  }
}
