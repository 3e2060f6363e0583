// Measures one node through the native protocol, running each workload at several load shapes (connections x requests
// in flight on each). On a shared machine the most reliable result is the server's CPU time per request. The bare
// protocol server (protocol-canned.ts) is measured in the same run, and the difference is the cost of the database
// itself.
//
//   npm run bench -- node [--only write,read,sustained] [--shapes 8x128] [--seconds 5] [--rounds 1] [--keys 200000]
//     [--rows 4000000] [--profile DIRECTORY] [--address A] [--port P --pid PID] [--peer ADDRESS:PORT[:PID]]
//     [--rate-of FRACTION | --rate N] [--no-bare]
//
// Rounds are interleaved: each runs every workload once. The table shows the medians.
//
// With --port the benchmark measures a server that is already running instead of starting one. --peer also measures a
// second server, such as Cassandra, workload by workload. The two alternate in going first, and the table shows their
// ratio. The keyspace `bench` is dropped on any server that is already running.
//
// --rate and --rate-of make the load an open loop, in which latency counts from the time a request was due. --rate
// gives the requests per second. --rate-of gives a fraction of the closed-loop throughput of the peer, or of this
// server if there is no peer.
//
// The workload `sustained` (sustained.ts) starts its own node. It measures memory with a million rows, and the CPU time
// of all threads and the bytes written over several flushes and a compaction.
import { parseArgs } from "node:util"
import { type LoadResult, runLoad } from "./load.ts"
import { SCHEMA, type Workload, choose, mergedSlice, workloads } from "./node-workloads.ts"
import { residentMiB } from "./process-cpu.ts"
import { median, printTable } from "./report.ts"
import {
  type ServerProcess,
  createBenchKeyspace,
  nodetool,
  runningServer,
  startBareServer,
  startNode,
} from "./server-process.ts"
import { benchSustained } from "./sustained.ts"

/** The result of one run. Printed as JSON; property names are part of the output format. */
export interface NodeMeasurement extends LoadResult {
  readonly server: "node" | "peer"
  readonly workload: string
  readonly shape: string
  /**
   * Main-thread CPU time per request of the bare protocol server under the same load, or null if it was not measured.
   */
  readonly bareUs: number | null
}

/** The request rate of an open loop. If both fields are null, the load is a closed loop. */
interface Rate {
  /** The rate as a fraction of the closed-loop throughput. */
  readonly fraction: number | null
  readonly perSecond: number | null
}

const OPTIONS = {
  only: { type: "string" },
  shapes: { type: "string" },
  seconds: { type: "string", default: "5" },
  rounds: { type: "string", default: "1" },
  keys: { type: "string", default: "200000" },
  rows: { type: "string", default: "4000000" },
  profile: { type: "string" },
  address: { type: "string", default: "127.0.83.1" },
  port: { type: "string" },
  pid: { type: "string" },
  peer: { type: "string" },
  "no-bare": { type: "boolean", default: false },
  "rate-of": { type: "string" },
  rate: { type: "string" },
} as const

export async function benchNode(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const only = values.only?.split(",") ?? null
  // merged-slice needs a flush, which the benchmark can request only from a node that it started itself.
  const flushing = values.peer === undefined && values.port === undefined ? [mergedSlice()] : []
  const chosen = choose(
    [...workloads(Number(values.keys)), ...flushing],
    only?.filter((name) => name !== "sustained"),
  )
  const shapes = values.shapes?.split(",") ?? null
  const rate: Rate = { fraction: numberOf(values["rate-of"]), perSecond: numberOf(values.rate) }
  if (chosen.length > 0) {
    const server =
      values.port === undefined
        ? await startNode(values.address, values.profile ?? null)
        : runningServer(`${values.address}:${values.port}:${values.pid ?? 0}`)
    const peer = values.peer === undefined ? null : runningServer(values.peer)
    const bare = values["no-bare"] ? null : await startBareServer(null)
    try {
      await new NodeBench(server, peer, bare, Number(values.seconds), rate).run(chosen, shapes, Number(values.rounds))
    } finally {
      await bare?.stop()
      await server.stop()
    }
  }
  if (values.port === undefined && (only === null || only.includes("sustained")))
    await benchSustained(values.address, Number(values.rows))
}

class NodeBench {
  readonly #server: ServerProcess
  readonly #peer: ServerProcess | null
  readonly #bare: ServerProcess | null
  readonly #seconds: number
  readonly #rate: Rate
  readonly #measurements: NodeMeasurement[] = []

  constructor(
    server: ServerProcess,
    peer: ServerProcess | null,
    bare: ServerProcess | null,
    seconds: number,
    rate: Rate,
  ) {
    this.#server = server
    this.#peer = peer
    this.#bare = bare
    this.#seconds = seconds
    this.#rate = rate
  }

  async run(chosen: readonly Workload[], shapes: readonly string[] | null, rounds: number): Promise<void> {
    const servers = this.#peer === null ? [this.#server] : [this.#server, this.#peer]
    for (const server of servers) await createBenchKeyspace(server, SCHEMA)
    for (let round = 0; round < rounds; round++) {
      for (const workload of chosen) {
        if (round === 0) for (const server of servers) await fillFor(workload, server)
        for (const shape of workload.shapes)
          if (shapes === null || shapes.includes(shape)) await this.#measure(workload, shape, round)
      }
    }
    printTable(summary(this.#measurements, this.#peer !== null))
    for (const server of servers)
      if (server.pid > 0)
        console.log(
          `${server === this.#server ? "node" : "peer"}: resident after all ${residentMiB(server.pid).toFixed(0)} MiB`,
        )
  }

  async #measure(workload: Workload, shape: string, round: number): Promise<void> {
    const [connections, outstanding] = shape.split("x").map(Number) as [number, number]
    const load = {
      query: workload.query,
      values: workload.values,
      connections,
      outstanding,
      seconds: this.#seconds,
      warmSeconds: Math.min(2, this.#seconds),
    }
    const bareUs =
      this.#bare === null
        ? null
        : (await runLoad({ ...this.#bare.target, ...load, seconds: Math.min(2, this.#seconds) })).serverMainUs
    const servers: (readonly ["node" | "peer", ServerProcess])[] = [["node", this.#server]]
    if (this.#peer !== null) servers.push(["peer", this.#peer])
    if (round % 2 === 1) servers.reverse()
    let results = new Map<"node" | "peer", LoadResult>()
    const { perSecond, fraction } = this.#rate
    if (perSecond === null)
      for (const [name, server] of servers) results.set(name, await runLoad({ ...server.target, ...load }))
    if (perSecond !== null || fraction !== null) {
      const closed = results.get("peer") ?? results.get("node")
      const rate = perSecond ?? (closed as LoadResult).requestsPerSecond * (fraction as number)
      results = new Map()
      for (const [name, server] of servers) results.set(name, await runLoad({ ...server.target, ...load, rate }))
    }
    for (const [server, result] of results) {
      if (result.errors > 0) throw new Error(`${server}, ${workload.name} ${shape}: ${result.errors} errors`)
      const measurement: NodeMeasurement = {
        server,
        workload: workload.name,
        shape,
        ...result,
        bareUs: server === "node" ? bareUs : null,
      }
      console.log(JSON.stringify(measurement))
      this.#measurements.push(measurement)
    }
  }
}

function numberOf(text: string | undefined): number | null {
  return text === undefined ? null : Number(text)
}

async function fillFor({ fill, afterFlush }: Workload, { target }: ServerProcess): Promise<void> {
  const load = { ...target, connections: 8, outstanding: 64, seconds: 0, warmSeconds: 0 }
  if (fill !== undefined) await runLoad({ ...load, ...fill })
  if (afterFlush === undefined) return
  await nodetool(target.address, "flush")
  await runLoad({ ...load, ...afterFlush })
}

function summary(measurements: readonly NodeMeasurement[], hasPeer: boolean): Record<string, string | number | null>[] {
  const names = [...new Set(measurements.map(({ workload, shape }) => `${workload} ${shape}`))]
  return names.map((name) => {
    const of = (server: "node" | "peer", pick: (measurement: NodeMeasurement) => number | null): number | null => {
      const found = measurements
        .filter(
          (measurement) => measurement.server === server && `${measurement.workload} ${measurement.shape}` === name,
        )
        .map(pick)
        .filter((value) => value !== null)
      return found.length === 0 ? null : median(found)
    }
    const perSecond = of("node", (measurement) => measurement.requestsPerSecond)
    const mainUs = of("node", (measurement) => measurement.serverMainUs)
    const bareUs = of("node", (measurement) => measurement.bareUs)
    const peerPerSecond = of("peer", (measurement) => measurement.requestsPerSecond)
    return {
      workload: name,
      "requests/s": perSecond,
      "main us": mainUs,
      "all us": of("node", (measurement) => measurement.serverAllUs),
      "bare us": bareUs,
      "above bare": mainUs === null || bareUs === null ? null : mainUs - bareUs,
      "p50 ms": of("node", (measurement) => measurement.p50Ms),
      "p99 ms": of("node", (measurement) => measurement.p99Ms),
      "p999 ms": of("node", (measurement) => measurement.p999Ms),
      "client us": of("node", (measurement) => measurement.clientUs),
      ...(hasPeer
        ? {
            "peer requests/s": peerPerSecond,
            ratio: perSecond === null || peerPerSecond === null ? null : perSecond / peerPerSecond,
            "peer all us": of("peer", (measurement) => measurement.serverAllUs),
            "peer p99 ms": of("peer", (measurement) => measurement.p99Ms),
            "peer p999 ms": of("peer", (measurement) => measurement.p999Ms),
          }
        : {}),
    }
  })
}
