// Runs the small programs that test drivers and object mappers in other languages. A program prints one line per
// observation, and the test compares those lines, so the expected results are written once for all languages.
//
// A line that starts with "> " asks the test to act on the cluster. The program then waits for a line on its standard
// input.
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process"
import { createInterface } from "node:readline"
import type { Client } from "cassandra-driver"
import { expect } from "vitest"
import type { TestCluster } from "../processes/cluster.ts"
import type { Command } from "./program-builds.ts"

/**
 * The program's contact point, which is also the node that gets killed. The driver must therefore move its control
 * connection to another node to keep receiving events.
 */
const CONTACT = 2
/** The node that shares the contact point's address. The driver must keep using the contact point while this is down. */
const SIBLING = 5
/** Far above the half minute that a program needs on a busy machine. */
const TIMEOUT_MS = 300_000

/**
 * Runs the program with a node's address as its argument, and expects it to print `lines`. Resolves with a driver
 * session, for checking what the program wrote. REQUIRES: the cluster has five nodes on three addresses.
 */
export async function runProgram(
  cluster: TestCluster,
  schema: readonly string[],
  [program, ...args]: Command,
  lines: readonly string[],
): Promise<Client> {
  const client = await cluster.client(1)
  for (const statement of schema) await client.execute(statement)
  const child = spawn(program, [...args, cluster.local.node(CONTACT).address])
  const timer = setTimeout(() => child.kill("SIGKILL"), TIMEOUT_MS)
  let errors = ""
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    errors += text
  })
  const ended = new Promise<number | string | null>((resolve, reject) => {
    child.once("close", (code, signal) => resolve(signal ?? code))
    child.once("error", reject)
  })
  const printed = await serveProgram(child, cluster, client)
  const code = await ended
  clearTimeout(timer)
  // Use a single assertion, so that a failure shows both how far the program got and why it exited.
  expect({ printed, code, errors: code === 0 ? "" : errors.slice(-4000) }).toEqual({
    printed: lines,
    code: 0,
    errors: "",
  })
  return client
}

/** Performs the actions that the program requests, and resolves with its other output lines when it exits. */
async function serveProgram(
  child: ChildProcessWithoutNullStreams,
  cluster: TestCluster,
  client: Client,
): Promise<readonly string[]> {
  const printed: string[] = []
  let isSiblingDown = false
  const actions: Readonly<Record<string, () => Promise<unknown>>> = {
    "> make a table": async () => {
      // The program waits for the table's event, so it has then received any event about the sibling too.
      await cluster.kill(SIBLING)
      isSiblingDown = true
      await untilSiblingSeen(cluster, false)
      await client.execute("CREATE TABLE shop.announced (id int PRIMARY KEY)")
    },
    "> kill the node": async () => {
      if (isSiblingDown) await cluster.restart(SIBLING)
      await untilSiblingSeen(cluster, true)
      await cluster.kill(CONTACT)
    },
    "> start it again": () => cluster.restart(CONTACT),
  }
  // Ignore write errors: the program may exit while it is waiting for an action to finish.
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

async function untilSiblingSeen(cluster: TestCluster, isUp: boolean): Promise<void> {
  for (const { node } of cluster.local.nodes) if (node !== SIBLING) await cluster.seen(node, SIBLING, isUp)
}
