// The `belvedere cluster` command: controls a local cluster that is running in another terminal. It finds the cluster
// through its data directory and sends requests to its control server (local-control.ts).
//
// Exit codes follow nodetool: 1 for a usage error (including an unknown node), 2 if the operation failed.
import { resolve } from "node:path"
import { Command, Option } from "commander"
import { maxOf } from "../../data/support/arrays.ts"
import { ipv4 } from "../options/address-option.ts"
import { directoryPath } from "../options/path-option.ts"
import type { JournalLine } from "./journal.ts"
import { type ControlEndpoint, readControlEndpoint } from "../../node/local/control-endpoint.ts"
import type { NodeReport, NodeVerb } from "./control/node-actions.ts"
import { DEFAULT_DATA, joinedText } from "./command-text.ts"

const STATUS_TIMEOUT_MS = 10_000
/** Longer than a node needs to stop and start again. */
const COMMAND_TIMEOUT_MS = 120_000

const VERBS: Readonly<Record<Exclude<NodeVerb, "pause" | "resume">, string>> = {
  start: "start stopped nodes and wait until they accept clients",
  stop: "drain and stop nodes",
  kill: "kill nodes immediately, like kill -9",
  restart: "drain, stop and start nodes",
  replace: "kill nodes, delete their data and start empty replacements",
  remove: "remove nodes from the ring and delete their data directories",
}

/** Runs the command with the arguments that follow `cluster`, and sets the exit code. */
export async function runClusterCommand(args: readonly string[]): Promise<void> {
  const tool = new Command("belvedere cluster").description(
    "control a local cluster that is running in another terminal",
  )
  const add = (name: string, description: string): Command =>
    tool
      .command(name)
      .description(description)
      .option("--data <directory>", "the cluster's data directory", directoryPath, DEFAULT_DATA)
  add("status", "show the state of each node").action(({ data }: { data: string }) => runAction(() => showStatus(data)))
  for (const [verb, description] of Object.entries(VERBS)) {
    const others = verb === "replace" || verb === "remove" ? "" : ", or data centres"
    const command = add(verb, description).argument("<nodes...>", `their names${others}; node1 has the first address`)
    if (verb === "start" || verb === "restart") {
      const help = "if the cluster rejects the node's data as stale on this start: stream it again, or keep it"
      command.addOption(new Option("--on-stale-data <action>", help).choices(["replace", "keep"]))
    }
    command.action(async (names: string[], { data, onStaleData }: { data: string; onStaleData?: string }) => {
      const path = `${verb}${onStaleData === undefined ? "" : `?on-stale-data=${onStaleData}`}`
      // Send the commands concurrently, because a starting node may wait for the others.
      await Promise.all(
        names.map((name) => runAction(() => postCommand(data, `/v1/nodes/${encodeURIComponent(name)}/${path}`))),
      )
    })
  }
  add("add", "add a node and wait until it has bootstrapped").action(({ data }: { data: string }) =>
    runAction(() => addNode(data)),
  )
  add("reset", "clear all faults, delete all data and restart with the same number of nodes").action(
    ({ data }: { data: string }) => runAction(() => postCommand(data, "/v1/reset")),
  )
  add("snapshot", "take a point-in-time copy of the data of all nodes")
    .argument("<name>", "a name for the snapshot")
    .action((name: string, { data }: { data: string }) => runAction(() => snapshot(name, data)))
  add("fork", "start a second cluster from a snapshot, in the foreground")
    .argument("<name>", "name of the snapshot")
    .option("--into <directory>", "data directory of the second cluster (default: DATA-NAME)", directoryPath)
    .option("--first-address <address>", "loopback address of its first node (default: a free one)", ipv4)
    .action((name: string, options: ForkOptions) => runAction(() => fork(name, options)))
  add("logs", "show the nodes' log output")
    .argument("[nodes...]", "only the nodes with these names (default: all)")
    .option("-f, --follow", "keep running and print new lines", false)
    .action((names: string[], { data, follow }: { data: string; follow: boolean }) =>
      runAction(() => showLogs(data, names, follow)),
    )
  await tool.parseAsync([...args], { from: "user" })
}

/** Posts a command to the cluster's control server and prints the result message. */
export async function postCommand(data: string, path: string, body?: unknown): Promise<void> {
  process.stdout.write(`${String((await sendControlRequest(data, "POST", path, body))["done"])}\n`)
}

async function snapshot(name: string, data: string): Promise<void> {
  const { checkSnapshotName } = await import("./cluster-copies.ts")
  checkSnapshotName(name)
  await postCommand(data, "/v1/snapshots", { name })
}

async function addNode(data: string): Promise<void> {
  const node = (await sendControlRequest(data, "POST", "/v1/nodes")) as unknown as NodeReport
  process.stdout.write(`${joinedText(node)}\n`)
}

export async function listNodes(data: string): Promise<readonly NodeReport[]> {
  return (await sendControlRequest(data, "GET", "/v1/nodes"))["nodes"] as readonly NodeReport[]
}

interface ForkOptions {
  readonly data: string
  readonly into?: string
  readonly firstAddress?: string
}

async function fork(name: string, { data, into, firstAddress }: ForkOptions): Promise<void> {
  const { copySnapshot } = await import("./cluster-copies.ts")
  const { findFreeAddresses } = await import("./free-addresses.ts")
  const target = resolve(into ?? `${resolve(data)}-${name}`)
  const numbers = await copySnapshot(resolve(data), name, target)
  const addresses = await findFreeAddresses(maxOf(numbers))
  const { start } = await import("./start.ts")
  process.exit(
    await start({
      ...addresses,
      ...(firstAddress === undefined ? {} : { firstAddress }),
      nodes: numbers.length,
      data: target,
      empty: true,
      json: false,
      verbose: false,
      nodeArguments: [],
    }),
  )
}

async function showLogs(data: string, names: readonly string[], isFollowing: boolean): Promise<void> {
  // Exit quietly if the reader closes the pipe, as in `logs -f | head`.
  process.stdout.on("error", () => process.exit(0))
  const known = (await listNodes(data)).map(({ name }) => name)
  let last = 0
  do {
    const { lines } = (await sendControlRequest(data, "GET", `/logs?after=${last}`)) as unknown as {
      lines: readonly JournalLine[]
    }
    // A removed node is not in `known`, but may still have log lines.
    const unknown =
      last === 0 ? names.find((name) => !known.includes(name) && !lines.some(({ node }) => node === name)) : undefined
    if (unknown !== undefined) throw new UsageError(`there is no ${unknown}; the nodes are ${known.join(", ")}`)
    for (const { node, text } of lines)
      if (names.length === 0 || names.includes(node as string)) process.stdout.write(`${node} ${text}\n`)
    last = lines.at(-1)?.number ?? last
  } while (isFollowing)
}

async function showStatus(data: string): Promise<void> {
  const nodes = await listNodes(data)
  const places = nodes.map(({ address, nativePort }) => `${address}:${nativePort}`)
  const nameWidth = maxOf(nodes.map(({ name }) => name.length))
  const placeWidth = maxOf(places.map((place) => place.length))
  nodes.forEach((node, index) => {
    process.stdout.write(
      `${node.name.padEnd(nameWidth)}  ${(places[index] as string).padEnd(placeWidth)}  ${stateText(node)}\n`,
    )
  })
}

function stateText({ state, isPaused, pid, lastEnd, stoppedBy }: NodeReport): string {
  if (stoppedBy !== null) return `failed    process ${pid} rejects clients until it is restarted: ${stoppedBy}`
  if (isPaused) return `paused    process ${pid}`
  if (pid !== null) return `${state.padEnd(8)}  process ${pid}`
  if (lastEnd === null || lastEnd.wasAsked) return state
  return `${state}   exited unexpectedly at ${new Date(lastEnd.atMs).toLocaleTimeString("en-GB")} (${lastEnd.signal ?? `code ${lastEnd.code}`})`
}

export class UsageError extends Error {}

/** Extracts `--data DIRECTORY` and returns it with the remaining arguments. Throws UsageError if it has no value. */
export function extractDataOption(given: readonly string[]): {
  readonly data: string
  readonly args: readonly string[]
} {
  const args = [...given]
  const at = args.findIndex((arg) => arg === "--data" || arg.startsWith("--data="))
  if (at === -1) return { data: DEFAULT_DATA, args }
  const [arg] = args.splice(at, 1) as [string]
  const data = arg === "--data" ? args.splice(at, 1)[0] : arg.slice("--data=".length)
  if (data === undefined || data === "") throw new UsageError("--data needs a directory")
  return { data, args }
}

/**
 * Sends a request to the control server of the cluster whose data directory is `data`, and returns the JSON response.
 * On failure, throws an error whose message is meant for the user.
 */
export async function sendControlRequest(
  data: string,
  method: string,
  path: string,
  body?: unknown,
): Promise<Record<string, unknown>> {
  const directory = resolve(data)
  const endpoint = readControlEndpoint(directory)
  if (endpoint === null)
    throw new Error(
      `no cluster is running in ${directory}: \`npm start\` or \`belvedere start\` starts one; use --data to name another data directory`,
    )
  const headers = { authorization: `Bearer ${endpoint.token}` }
  const request = {
    method,
    headers,
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    signal: AbortSignal.timeout(method === "GET" ? STATUS_TIMEOUT_MS : COMMAND_TIMEOUT_MS),
  }
  const response = await fetch(endpoint.url + path, request).catch(() => null)
  // A 403 also means that the cluster is gone: another program may be listening on its port.
  if (response === null || response.status === 403) throw new Error(clusterGoneText(directory, endpoint))
  const answer = (await response.json().catch(() => ({ error: clusterGoneText(directory, endpoint) }))) as Record<
    string,
    unknown
  >
  if (response.status === 404 || response.status === 400) throw new UsageError(String(answer["error"]))
  if (!response.ok || answer["error"] !== undefined) throw new Error(String(answer["error"]))
  return answer
}

function clusterGoneText(directory: string, { pid }: ControlEndpoint): string {
  return `the cluster in ${directory} has ended: process ${pid}, which ran its nodes, does not respond`
}

/** Runs a command's action. If it throws, prints the error and sets the exit code: 1 for a UsageError, otherwise 2. */
export async function runAction(action: () => Promise<unknown>): Promise<void> {
  try {
    await action()
  } catch (error) {
    process.stderr.write(`error: ${(error as Error).message}\n`)
    process.exitCode = Math.max(Number(process.exitCode ?? 0), error instanceof UsageError ? 1 : 2)
  }
}
