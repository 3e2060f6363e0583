// How other terminals command a local cluster. The process that runs the nodes (`npm start`) serves HTTP on a free loopback
// port, and writes into the data directory where that is. `belvedere cluster` (cluster-command.ts) is the other end.
//
//   DATA/cluster.lock   held by that process: one data directory has one cluster
//   DATA/cluster.json   {"url": "http://127.0.0.1:PORT", "token": "…", "pid": N}
//
//   GET  /nodes               {"nodes": [NodeReport, …]}
//   POST /nodes               adds a node: as the following
//   POST /nodes/node2/VERB    start, stop, kill, restart, replace, pause, resume, remove: answers {"done": "…"} when it is done
//                             start and restart take ?on-stale-data=replace or keep, for that one start
//   POST /reset               all nodes begin anew, without data: as above
//   POST /snapshots/NAME      cluster-copies.ts: as above
//   GET  /logs?after=N        {"lines": [JournalLine, …]} behind line N, waiting for one if there is none
//   GET  /watch?after=N       a ClusterWatch (cluster-watch.ts), with the events behind line N
//   GET  /copies?table=&key=  {"copies": [FoundKey, …]}
//   GET  /faults              {"faults": [FaultReport, …]}
//   POST /faults              a list of words (faults/fault-words.ts), also ["heal"] and ["heal", "3"]: as above
//
// Errors are {"error": "…"} with 404 for a node or verb that does not exist, 400 for words that mean nothing, and 409 for what cannot be done. Every request
// bears the token, so that only who can read the data directory commands the cluster: no other user, no web page.
//
// The pages that nodes serve come with the token as well, and with the header x-page, which says whose they are (admin/page-http.ts).
//
// A port and not a socket file, because the path of a socket file has at most about a hundred letters.
import { randomUUID, timingSafeEqual } from "node:crypto"
import { rmSync, writeFileSync } from "node:fs"
import type { IncomingMessage, ServerResponse } from "node:http"
import { createServer } from "../../runtime/real/http.ts"
import type { AddressInfo } from "node:net"
import { json } from "node:stream/consumers"
import { FaultWordsError } from "../../node/faults/fault-words.ts"
import { type FaultReport, failureOf, findCopies, watchCluster } from "./cluster-watch.ts"
import { CONTROL_FILE, type ControlPlace } from "../../node/local/control-place.ts"
import type { Journal } from "./journal.ts"
import type { LocalCluster } from "../../node/local/local-cluster.ts"
import type { LocalNode, LocalNodeState } from "../../node/local/local-node.ts"
import { type Target, askNode } from "../../node/admin/admin-client.ts"

const LOG_WAIT_MS = 5000
const MEMBER_POLL_MS = 200

export interface NodeReport {
  readonly name: string
  readonly address: string
  readonly nativePort: number
  readonly state: LocalNodeState
  readonly isPaused: boolean
  readonly pid: number | null
  /** The failure of its disk since which it serves nobody. */
  readonly stoppedBy: string | null
  /** Of the process before this one. */
  readonly lastEnd: {
    readonly code: number | null
    readonly signal: string | null
    readonly atMs: number
    readonly wasAsked: boolean
  } | null
}

export const NODE_VERBS = ["start", "stop", "kill", "restart", "replace", "pause", "resume", "remove"] as const
export type NodeVerb = (typeof NODE_VERBS)[number]

/** Resolves with a sentence about the result. `words`: further options for a node that is started. */
type NodeAction = (node: LocalNode, cluster: LocalCluster, words: readonly string[]) => Promise<string>

const DO: Readonly<Record<NodeVerb, NodeAction>> = {
  async start(node, cluster, words) {
    if (node.state === "running" && (await failureOf(node)) !== null) return DO.restart(node, cluster, words)
    if (node.state === "running" && words.length > 0) {
      throw new Error(`${node.name} is running already: \`cluster restart\` takes ${words.join(" ")} too`)
    }
    if (node.state === "running") return `${node.name} is running already (process ${node.process?.pid})`
    await node.start(words)
    return `${node.name} runs (process ${node.process?.pid})`
  },
  async stop(node) {
    if (node.state === "stopped") return `${node.name} is stopped already`
    await node.stop()
    return `${node.name} is stopped`
  },
  async kill(node) {
    // Unlike stop, this is something that happens, not a state: without a process it did not.
    if (node.state === "stopped") throw new Error(`${node.name} is not running`)
    await node.kill()
    return `${node.name} is killed`
  },
  async restart(node, _, words) {
    await node.stop()
    await node.start(words)
    return `${node.name} runs again (process ${node.process?.pid})`
  },
  async replace(node, cluster) {
    const others = othersAwake(cluster, node)
    if (others.length === 0) throw new Error(`nobody is there to copy the data of ${node.name} from`)
    const voters = await askVoters(others)
    // Nothing is awaited between this count and the replacement: several may be asked for at once.
    const left = cluster.nodes.filter(
      (each) => each !== node && cluster.isIntact(each) && voters.includes(`${each.address}:${each.listenPort}`),
    )
    if (left.length * 2 <= voters.length) {
      throw new Error(
        `${node.name} is left as it is: without it no majority of the nodes that order topology changes would have their data. Replace one at a time, among three or more`,
      )
    }
    await cluster.replace(node)
    return `${node.name} has lost its data and got it again from the others (process ${node.process?.pid})`
  },
  async pause(node) {
    node.pause()
    return `${node.name} is paused`
  },
  async resume(node, cluster) {
    if (!node.isPaused) throw new Error(`${node.name} is not paused`)
    node.resume()
    await cluster.faults.tell(node)
    return `${node.name} goes on`
  },
  async remove(node, cluster) {
    if (node.isPaused) throw new Error(`${node.name} is paused: resume it or kill it first`)
    const [other] = othersAwake(cluster, node)
    if (other === undefined) throw new Error(`nobody is there to take the data of ${node.name}`)
    await leave(node, other)
    await cluster.remove(node)
    return `${node.name} has handed over its data and is gone`
  },
}

function othersAwake({ nodes }: LocalCluster, node: LocalNode): LocalNode[] {
  return nodes.filter((each) => each !== node && each.state === "running" && !each.isPaused)
}

function targetOf({ address, adminPort }: LocalNode): Target {
  return { host: address, port: String(adminPort) }
}

/** Of whichever answers first: another command may be ending some of them. */
async function askVoters(nodes: readonly LocalNode[]): Promise<readonly (string | null)[]> {
  const { voters } = await Promise.any(nodes.map((node) => askNode(targetOf(node), "voters", []))).catch(
    ({ errors }: AggregateError) => Promise.reject(errors[0] as Error),
  )
  return voters as readonly (string | null)[]
}

/** Resolves when the others own what the node had. One that is not there is removed by another. Done again after an interruption, it goes on. */
async function leave(node: LocalNode, other: LocalNode): Promise<void> {
  const [own, others] = [targetOf(node), targetOf(other)]
  const isMember = async (): Promise<boolean> => {
    const { members } = (await askNode(others, "status", [])) as {
      members: readonly { readonly address: string; readonly port: number }[]
    }
    return members.some(({ address, port }) => address === node.address && port === node.listenPort)
  }
  if (!(await isMember())) return
  if (node.state === "running") await askNode(own, "decommission", [])
  else await askNode(others, "removenode", [["host", `${node.address}:${node.listenPort}`]])
  while (await isMember()) await new Promise((resolve) => setTimeout(resolve, MEMBER_POLL_MS))
}

/** Serves until `close` is called. REQUIRES: this process holds cluster.lock. */
export async function serveControl(parts: ControlParts): Promise<{ close(): void }> {
  const { directory } = parts
  const token = randomUUID()
  const server = createServer((request, response) => {
    if (!bears(request, token)) return send(response, 403, { error: `the token in ${CONTROL_FILE} is missing` })
    const page = request.headers["x-page"]
    if (
      page !== undefined &&
      !parts.cluster.nodes.some(({ address, adminPort }) => page === `http://${address}:${adminPort}`)
    ) {
      return send(response, 403, { error: "only the pages of this cluster's nodes command it" })
    }
    answer(parts, request).then(
      ({ status, body }) => send(response, status, body),
      (error: unknown) =>
        send(response, error instanceof FaultWordsError ? 400 : 409, { error: (error as Error).message }),
    )
  })
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject)
    server.listen(0, "127.0.0.1", resolve)
  })
  const place: ControlPlace = {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    token,
    pid: process.pid,
  }
  const path = `${directory}/${CONTROL_FILE}`
  // A file that a killed cluster left may have other rights.
  rmSync(path, { force: true })
  writeFileSync(path, JSON.stringify(place) + "\n", { mode: 0o600 })
  return {
    close() {
      rmSync(path, { force: true })
      server.close()
      server.closeAllConnections()
    },
  }
}

export interface ControlParts {
  readonly cluster: LocalCluster
  readonly directory: string
  /** What the nodes print. */
  readonly logs: Journal
  /** What happened to the cluster. */
  readonly events: Journal
  /** Gets what others have done. */
  readonly say: (line: string) => void
}

interface Answer {
  readonly status: number
  readonly body: Record<string, unknown>
}

async function answer(parts: ControlParts, request: IncomingMessage): Promise<Answer> {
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
      return done(parts, `all data are gone, and ${cluster.nodes.length} nodes run`)
    case "POST snapshots/NAME":
      // Loaded now: it brings all of the metadata with it, which would delay every start.
      await (await import("./cluster-copies.ts")).takeSnapshot(cluster.nodes, directory, name as string)
      return done(parts, `snapshot ${name} is taken`)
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
          copies: await findCopies(cluster, url.searchParams.get("table") ?? "", url.searchParams.get("key") ?? ""),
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

function done({ say, events }: ControlParts, text: string): Answer {
  say(text)
  events.add(null, text)
  return { status: 200, body: { done: text } }
}

async function commandNode(parts: ControlParts, name: string, verb: string, query: URLSearchParams): Promise<Answer> {
  const { cluster } = parts
  const node = cluster.nodes.find((each) => each.name === name)
  if (node === undefined)
    return {
      status: 404,
      body: { error: `there is no ${name}; the nodes are ${cluster.nodes.map((each) => each.name).join(", ")}` },
    }
  const known = NODE_VERBS.find((each) => each === verb)
  if (known === undefined) return { status: 404, body: { error: `known verbs, by POST: ${NODE_VERBS.join(", ")}` } }
  const action = query.get("on-stale-data")
  if (action !== null && (!["start", "restart"].includes(known) || !["replace", "keep"].includes(action))) {
    return { status: 400, body: { error: "on-stale-data is replace or keep, and only for start and restart" } }
  }
  return done(parts, await DO[known](node, cluster, action === null ? [] : ["--on-stale-data", action]))
}

async function addNode(cluster: LocalCluster): Promise<string> {
  const node = cluster.add()
  await node.start()
  return `${node.name} has joined, and has its part of the data: ${node.address}:${node.nativePort} (process ${node.process?.pid})`
}

async function changeFaults(cluster: LocalCluster, words: unknown): Promise<string> {
  if (!Array.isArray(words) || !words.every((word) => typeof word === "string"))
    throw new FaultWordsError("a list of words is expected")
  if (words[0] === "heal") return heal(cluster, words.slice(1))
  const { number, words: text } = await cluster.faults.add(words)
  return `fault ${number}: ${text}`
}

async function heal({ faults, nodes }: LocalCluster, words: readonly string[]): Promise<string> {
  const numbers = words.map(Number)
  const missing = numbers.find((number) => !faults.list.some((each) => each.number === number))
  if (missing !== undefined)
    throw new FaultWordsError(`there is no fault ${words[numbers.indexOf(missing)]}; \`fault list\` shows them`)
  const count = await faults.heal(numbers)
  const failed = (await Promise.all(nodes.map(report)))
    .filter(({ stoppedBy }) => stoppedBy !== null)
    .map(({ name }) => name)
  if (failed.length > 0)
    return `healed, but a node whose disk has failed serves again only after \`cluster restart ${failed.join(" ")}\``
  if (count === 0) return "nothing was broken"
  return numbers.length === 0 ? "all is healed" : `fault ${numbers.join(", ")} is healed`
}

function faultsOf({ faults, nodes }: LocalCluster): readonly FaultReport[] {
  const paused = nodes.filter(({ isPaused }) => isPaused).map(({ name }) => ({ number: null, words: `pause ${name}` }))
  return [...faults.list.map(({ number, words }) => ({ number, words })), ...paused]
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

function bears(request: IncomingMessage, token: string): boolean {
  const given = Buffer.from(request.headers.authorization ?? "")
  const expected = Buffer.from(`Bearer ${token}`)
  return given.length === expected.length && timingSafeEqual(given, expected)
}

function send(response: ServerResponse, status: number, body: Record<string, unknown>): void {
  response.writeHead(status, { "content-type": "application/json" })
  response.end(JSON.stringify(body) + "\n")
}
