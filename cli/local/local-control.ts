// The control server of a local cluster, through which other terminals control it. The process that runs the nodes
// (`npm start`) serves HTTP on a free loopback port and writes the URL into the data directory. The client is
// `belvedere cluster` (cluster-command.ts).
//
//   DATA/cluster.lock   held by that process, so that only one cluster uses a data directory
//   DATA/cluster.json   {"url": "http://127.0.0.1:PORT", "token": "…", "pid": N}
//
//   GET  /nodes               {"nodes": [NodeReport, …]}
//   POST /nodes               adds a node
//   POST /nodes/node2/VERB    start, stop, kill, restart, replace, pause, resume or remove
//                             start and restart accept ?on-stale-data=replace or keep, for that start only
//   POST /reset               restarts all nodes without data
//   POST /snapshots/NAME      takes a snapshot (cluster-copies.ts)
//   GET  /logs?after=N        {"lines": [JournalLine, …]} after line N; waits for a line if there is none
//   GET  /watch?after=N       a ClusterWatch (cluster-watch.ts), with the events after line N
//   GET  /copies?table=&key=  {"copies": [FoundKey, …]}
//   GET  /faults              {"faults": [FaultReport, …]}
//   POST /faults              the body is a list of arguments (faults/fault-parser.ts), ["heal"] or ["heal", "3"]
//
// A POST responds with {"done": "…"} when the operation has finished. Errors are {"error": "…"}, with status 403 for a
// missing or wrong token, 404 for an unknown node or verb, 400 for invalid arguments, and 409 for an operation that
// failed.
//
// Every request must carry the token, so that only a user who can read the data directory can control the cluster;
// other users and arbitrary web pages cannot. Requests from the nodes' status pages carry the token too, and an x-page
// header that names the page's node (admin/page-http.ts).
//
// The server uses a port because the path of a Unix socket is limited to about a hundred characters.
import { randomUUID, timingSafeEqual } from "node:crypto"
import { rmSync, writeFileSync } from "node:fs"
import type { IncomingMessage, ServerResponse } from "node:http"
import { createServer } from "../../runtime/real/http.ts"
import { retryWhileBusy } from "../../runtime/real/windows-files.ts"
import type { AddressInfo } from "node:net"
import { json } from "node:stream/consumers"
import { FaultWordsError } from "../../node/faults/fault-parser.ts"
import { type FaultReport, failureOf, findReplicas, watchCluster } from "./cluster-watch.ts"
import { CONTROL_FILE, type ControlEndpoint } from "../../node/local/control-endpoint.ts"
import type { Journal } from "./journal.ts"
import type { LocalCluster } from "../../node/local/local-cluster.ts"
import type { LocalNode, LocalNodeState } from "../../node/local/local-node.ts"
import { type Target, askNode } from "../../node/admin/admin-client.ts"

const LOG_WAIT_MS = 5000
const MEMBER_POLL_MS = 200

/** One node in the response to GET /nodes. Serialized as JSON; property names are part of the format. */
export interface NodeReport {
  readonly name: string
  readonly address: string
  readonly nativePort: number
  readonly state: LocalNodeState
  readonly isPaused: boolean
  readonly pid: number | null
  /** Why the node rejects clients although its process is running (a disk failure, for example), or null. */
  readonly stoppedBy: string | null
  /** How the node's previous process ended. `wasAsked` is false if it exited unexpectedly. */
  readonly lastEnd: {
    readonly code: number | null
    readonly signal: string | null
    readonly atMs: number
    readonly wasAsked: boolean
  } | null
}

export const NODE_VERBS = ["start", "stop", "kill", "restart", "replace", "pause", "resume", "remove"] as const
export type NodeVerb = (typeof NODE_VERBS)[number]

/**
 * Performs one verb on a node and resolves with a result message. `args` are extra options for a node that it starts.
 */
type NodeAction = (node: LocalNode, cluster: LocalCluster, args: readonly string[]) => Promise<string>

const NODE_ACTIONS: Readonly<Record<NodeVerb, NodeAction>> = {
  async start(node, cluster, args) {
    if (node.state === "running" && (await failureOf(node)) !== null) return NODE_ACTIONS.restart(node, cluster, args)
    if (node.state === "running" && args.length > 0) {
      throw new Error(`${node.name} is already running: \`cluster restart\` also accepts ${args.join(" ")}`)
    }
    if (node.state === "running") return `${node.name} is already running (process ${node.process?.pid})`
    await node.start(args)
    return `${node.name} is running (process ${node.process?.pid})`
  },
  async stop(node) {
    if (node.state === "stopped") return `${node.name} is already stopped`
    await node.stop()
    return `${node.name} is stopped`
  },
  async kill(node) {
    // Stopping is idempotent, but a kill is an event: without a process to kill, report an error.
    if (node.state === "stopped") throw new Error(`${node.name} is not running`)
    await node.kill()
    return `${node.name} was killed`
  },
  async restart(node, _, args) {
    await node.stop()
    await node.start(args)
    return `${node.name} was restarted (process ${node.process?.pid})`
  },
  async replace(node, cluster) {
    const others = otherActiveNodes(cluster, node)
    if (others.length === 0) throw new Error(`no other node is running to stream the data of ${node.name} from`)
    const voters = await fetchVoters(others)
    // A majority of the voters must keep its data. Do not await between this count and the replacement, or concurrent
    // replace commands could all pass the check.
    const left = cluster.nodes.filter(
      (each) => each !== node && cluster.isIntact(each) && voters.includes(`${each.address}:${each.listenPort}`),
    )
    if (left.length * 2 <= voters.length) {
      throw new Error(
        `${node.name} was not replaced: a majority of the metadata voters must keep their data. Replace one node at a time, in a cluster of three or more`,
      )
    }
    await cluster.replace(node)
    return `${node.name} was replaced and has streamed its data from the other nodes (process ${node.process?.pid})`
  },
  async pause(node) {
    node.pause()
    return `${node.name} is paused`
  },
  async resume(node, cluster) {
    if (!node.isPaused) throw new Error(`${node.name} is not paused`)
    node.resume()
    await cluster.faults.sendTo(node)
    return `${node.name} was resumed`
  },
  async remove(node, cluster) {
    if (node.isPaused) throw new Error(`${node.name} is paused: resume it or kill it first`)
    const [other] = otherActiveNodes(cluster, node)
    if (other === undefined) throw new Error(`no other node is running to take over the data of ${node.name}`)
    await leave(node, other)
    await cluster.remove(node)
    return `${node.name} has left the ring and was removed`
  },
}

function otherActiveNodes({ nodes }: LocalCluster, node: LocalNode): LocalNode[] {
  return nodes.filter((each) => each !== node && each.state === "running" && !each.isPaused)
}

function targetOf({ address, adminPort }: LocalNode): Target {
  return { host: address, port: String(adminPort) }
}

/**
 * Fetches the "address:port" of the metadata voters, the nodes that vote in the Raft log of schema and membership
 * changes. It takes the first response, since another command may be stopping some nodes.
 */
async function fetchVoters(nodes: readonly LocalNode[]): Promise<readonly (string | null)[]> {
  const { voters } = await Promise.any(nodes.map((node) => askNode(targetOf(node), "voters", []))).catch(
    ({ errors }: AggregateError) => Promise.reject(errors[0] as Error),
  )
  return voters as readonly (string | null)[]
}

/**
 * Removes the node from the ring and resolves when the other nodes own its ranges. A running node is decommissioned;
 * otherwise `other` runs removenode for it. Calling this again after an interruption continues the removal.
 */
async function leave(node: LocalNode, other: LocalNode): Promise<void> {
  const [leavingTarget, otherTarget] = [targetOf(node), targetOf(other)]
  const isMember = async (): Promise<boolean> => {
    const { members } = (await askNode(otherTarget, "status", [])) as {
      members: readonly { readonly address: string; readonly port: number }[]
    }
    return members.some(({ address, port }) => address === node.address && port === node.listenPort)
  }
  if (!(await isMember())) return
  if (node.state === "running") await askNode(leavingTarget, "decommission", [])
  else await askNode(otherTarget, "removenode", [["host", `${node.address}:${node.listenPort}`]])
  while (await isMember()) await new Promise((resolve) => setTimeout(resolve, MEMBER_POLL_MS))
}

/** Starts the control server, which runs until `close` is called. REQUIRES: this process holds cluster.lock. */
export async function serveControl(parts: ControlParts): Promise<{ close(): void }> {
  const { directory } = parts
  const token = randomUUID()
  const server = createServer((request, response) => {
    if (!hasToken(request, token)) return send(response, 403, { error: `the token in ${CONTROL_FILE} is missing` })
    const page = request.headers["x-page"]
    if (
      page !== undefined &&
      !parts.cluster.nodes.some(({ address, adminPort }) => page === `http://${address}:${adminPort}`)
    ) {
      return send(response, 403, { error: "only pages served by this cluster's nodes may control it" })
    }
    handleRequest(parts, request).then(
      ({ status, body }) => send(response, status, body),
      (error: unknown) =>
        send(response, error instanceof FaultWordsError ? 400 : 409, { error: (error as Error).message }),
    )
  })
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject)
    server.listen(0, "127.0.0.1", resolve)
  })
  const endpoint: ControlEndpoint = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    token,
    pid: process.pid,
  }
  const path = `${directory}/${CONTROL_FILE}`
  // Delete a file left by a killed cluster: it may have other permissions, which overwriting would keep.
  retryWhileBusy(() => rmSync(path, { force: true }))
  writeFileSync(path, JSON.stringify(endpoint) + "\n", { mode: 0o600 })
  return {
    close() {
      retryWhileBusy(() => rmSync(path, { force: true }))
      server.close()
      server.closeAllConnections()
    },
  }
}

export interface ControlParts {
  readonly cluster: LocalCluster
  readonly directory: string
  /** The nodes' log output. */
  readonly logs: Journal
  /** The cluster's events, such as commands and node failures. */
  readonly events: Journal
  /** Prints the result of each command in the terminal that runs the cluster. */
  readonly print: (line: string) => void
}

interface ControlResponse {
  readonly status: number
  readonly body: Record<string, unknown>
}

async function handleRequest(parts: ControlParts, request: IncomingMessage): Promise<ControlResponse> {
  const { cluster, directory, logs } = parts
  const url = new URL(request.url ?? "/", "http://localhost")
  const isPost = request.method === "POST"
  const [, top = "", name, verb, ...rest] = url.pathname.split("/").map(decodeURIComponent)
  const path = `${isPost ? "POST" : "GET"} ${top}${name === undefined ? "" : "/NAME"}${verb === undefined ? "" : "/VERB"}${rest.length === 0 ? "" : "/"}`
  switch (path) {
    case "GET nodes":
      return { status: 200, body: { nodes: await Promise.all(cluster.nodes.map(report)) } }
    case "POST nodes":
      return done(parts, await addNode(cluster))
    case "POST nodes/NAME/VERB":
      return commandNode(parts, name as string, verb as string, url.searchParams)
    case "GET faults":
      return { status: 200, body: { faults: faultsOf(cluster) } }
    case "POST faults":
      return done(parts, await changeFaults(cluster, await json(request)))
    case "POST reset":
      await cluster.reset()
      return done(parts, `all data was deleted, and ${cluster.nodes.length} nodes are running`)
    case "POST snapshots/NAME":
      // Import lazily: this module pulls in all the metadata code, which would slow down every start.
      await (await import("./cluster-copies.ts")).takeSnapshot(cluster.nodes, directory, name as string)
      return done(parts, `snapshot ${name} was taken`)
    case "GET logs":
      return { status: 200, body: { lines: await logs.next(Number(url.searchParams.get("after") ?? 0), LOG_WAIT_MS) } }
    case "GET watch":
      return {
        status: 200,
        body: {
          ...(await watchCluster(cluster)),
          faults: faultsOf(cluster),
          events: parts.events.after(Number(url.searchParams.get("after") ?? 0)),
        },
      }
    case "GET copies":
      return {
        status: 200,
        body: {
          copies: await findReplicas(cluster, url.searchParams.get("table") ?? "", url.searchParams.get("key") ?? ""),
        },
      }
    default:
      return {
        status: 404,
        body: {
          error: "known paths: /nodes, /nodes/NODE/VERB, /faults, /reset, /snapshots/NAME, /logs, /watch, /copies",
        },
      }
  }
}

function done({ print, events }: ControlParts, text: string): ControlResponse {
  print(text)
  events.add(null, text)
  return { status: 200, body: { done: text } }
}

async function commandNode(
  parts: ControlParts,
  name: string,
  verb: string,
  query: URLSearchParams,
): Promise<ControlResponse> {
  const { cluster } = parts
  const node = cluster.nodes.find((each) => each.name === name)
  if (node === undefined)
    return {
      status: 404,
      body: { error: `there is no ${name}; the nodes are ${cluster.nodes.map((each) => each.name).join(", ")}` },
    }
  const nodeVerb = NODE_VERBS.find((each) => each === verb)
  if (nodeVerb === undefined)
    return { status: 404, body: { error: `known verbs (use POST): ${NODE_VERBS.join(", ")}` } }
  const action = query.get("on-stale-data")
  if (action !== null && (!["start", "restart"].includes(nodeVerb) || !["replace", "keep"].includes(action))) {
    return {
      status: 400,
      body: { error: "on-stale-data must be replace or keep, and applies only to start and restart" },
    }
  }
  return done(parts, await NODE_ACTIONS[nodeVerb](node, cluster, action === null ? [] : ["--on-stale-data", action]))
}

async function addNode(cluster: LocalCluster): Promise<string> {
  const node = cluster.add()
  await node.start()
  return `${node.name} has joined and bootstrapped: ${node.address}:${node.nativePort} (process ${node.process?.pid})`
}

async function changeFaults(cluster: LocalCluster, args: unknown): Promise<string> {
  if (!Array.isArray(args) || !args.every((arg) => typeof arg === "string"))
    throw new FaultWordsError("expected a list of arguments")
  if (args[0] === "heal") return heal(cluster, args.slice(1))
  const { number, words: text } = await cluster.faults.add(args)
  return `fault ${number}: ${text}`
}

async function heal({ faults, nodes }: LocalCluster, args: readonly string[]): Promise<string> {
  const numbers = args.map(Number)
  const missing = numbers.find((number) => !faults.list.some((each) => each.number === number))
  if (missing !== undefined)
    throw new FaultWordsError(`there is no fault ${args[numbers.indexOf(missing)]}; \`fault list\` shows them`)
  const count = await faults.heal(numbers)
  const failed = (await Promise.all(nodes.map(report)))
    .filter(({ stoppedBy }) => stoppedBy !== null)
    .map(({ name }) => name)
  if (failed.length > 0)
    return `healed, but a node whose disk has failed serves again only after \`cluster restart ${failed.join(" ")}\``
  if (count === 0) return "there were no active faults"
  return numbers.length === 0 ? "all faults are healed" : `fault ${numbers.join(", ")} is healed`
}

function faultsOf({ faults, nodes }: LocalCluster): readonly FaultReport[] {
  const paused = nodes.filter(({ isPaused }) => isPaused).map(({ name }) => ({ number: null, words: `pause ${name}` }))
  return [...faults.list.map(({ number, words: description }) => ({ number, words: description })), ...paused]
}

async function report(node: LocalNode): Promise<NodeReport> {
  const stoppedBy = await failureOf(node)
  const { name, address, nativePort, state, isPaused, lastEnd } = node
  const end =
    lastEnd === null
      ? null
      : { code: lastEnd.code, signal: lastEnd.signal, atMs: lastEnd.atMs, wasAsked: lastEnd.wasAsked }
  return { name, address, nativePort, state, isPaused, stoppedBy, pid: node.process?.pid ?? null, lastEnd: end }
}

function hasToken(request: IncomingMessage, token: string): boolean {
  const given = Buffer.from(request.headers.authorization ?? "")
  const expected = Buffer.from(`Bearer ${token}`)
  return given.length === expected.length && timingSafeEqual(given, expected)
}

function send(response: ServerResponse, status: number, body: Record<string, unknown>): void {
  response.writeHead(status, { "content-type": "application/json" })
  response.end(JSON.stringify(body) + "\n")
}
