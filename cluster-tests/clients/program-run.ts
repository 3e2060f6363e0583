// Drivers and mappers of other languages are tried by small programs in these languages. A program prints a line for each
// thing that it found, and the test compares the lines: what is right is said there, once for all languages.
//
// A line "> ..." asks the test to do something to the cluster; the program waits for an answer on its standard input.
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process"
import { createInterface } from "node:readline"
import type { Client } from "cassandra-driver"
import { expect } from "vitest"
import type { TestCluster } from "../processes/cluster.ts"
import type { Command } from "./program-builds.ts"

/** The program talks to this node first, and it is the one that dies: the driver must find another for its events too. */
const CONTACT = 2
/** Far above what a program needs, which is half a minute on a busy machine. */
const TIMEOUT_MS = 300_000

/** Runs the program, its first argument the address of a node, and expects it to print `lines`. Resolves with a session to look at what it wrote. */
export async function play(
  cluster: TestCluster,
  schema: readonly string[],
  [program, ...words]: Command,
  lines: readonly string[],
): Promise<Client> {
  const client = await cluster.client(1)
  for (const statement of schema) await client.execute(statement)
  const child = spawn(program, [...words, cluster.local.node(CONTACT).address])
  const timer = setTimeout(() => child.kill("SIGKILL"), TIMEOUT_MS)
  let errors = ""
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    errors += text
  })
  const ended = new Promise<number | string | null>((resolve, reject) => {
    child.once("close", (code, signal) => resolve(signal ?? code))
    child.once("error", reject)
  })
  const printed = await answered(child, cluster, client)
  const code = await ended
  clearTimeout(timer)
  // All at once, so that a failure shows how far the program came, and why it ended.
  expect({ printed, code, errors: code === 0 ? "" : errors.slice(-4000) }).toEqual({
    printed: lines,
    code: 0,
    errors: "",
  })
  return client
}

/** The lines that the program printed, when it has ended; what it asks for is done. */
async function answered(
  child: ChildProcessWithoutNullStreams,
  cluster: TestCluster,
  client: Client,
): Promise<readonly string[]> {
  const printed: string[] = []
  const actions: Readonly<Record<string, () => Promise<unknown>>> = {
    "> make a table": () => client.execute("CREATE TABLE shop.announced (id int PRIMARY KEY)"),
    "> kill the node": () => cluster.kill(CONTACT),
    "> start it again": () => cluster.restart(CONTACT),
  }
  // It may end while it waits for an answer.
  child.stdin.on("error", () => {})
  for await (const line of createInterface({ input: child.stdout })) {
    const action = actions[line]
    if (action === undefined) {
      printed.push(line)
      continue
    }
    await action()
    child.stdin.write("done\n")
  }
  return printed
}
