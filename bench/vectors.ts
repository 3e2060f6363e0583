// Measures `ORDER BY … ANN OF … LIMIT 10` through the native protocol, one search at a time, and its recall against an
// exact search over all vectors.
//
//   npm run bench -- vectors [--vectors 20000] [--dimension 384] [--nodes 1] [--replicas 1] [--searches 200]
//
// Searches run at QUORUM. The vectors are synthetic and resemble embeddings: each is a random point in 24 dimensions,
// mapped linearly to the full dimension, plus noise. The recall of a graph index depends on the data, and is far lower
// on pure noise.
import { parseArgs } from "node:util"
import cassandra from "cassandra-driver"
import { cpuTime, residentMiB } from "./process-cpu.ts"
import { median, printTable } from "./report.ts"
import { type ServerProcess, startNode } from "./server-process.ts"
import { untilIdle } from "./sustained.ts"

const OPTIONS = {
  vectors: { type: "string", default: "20000" },
  dimension: { type: "string", default: "384" },
  nodes: { type: "string", default: "1" },
  replicas: { type: "string", default: "1" },
  searches: { type: "string", default: "200" },
} as const
const NETWORK = "127.64.2"
const LATENT = 24
const LIMIT = 10
const RECALL_SEARCHES = 30
const WRITES_AT_ONCE = 64
const MAX_BUILD_MS = 3_600_000
const SEARCH = `SELECT id FROM bench.items ORDER BY embedding ANN OF ? LIMIT ${LIMIT}`

export async function benchVectors(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  const servers: ServerProcess[] = []
  const client = new cassandra.Client({
    contactPoints: [`${NETWORK}.1`],
    policies: { loadBalancing: new cassandra.policies.loadBalancing.RoundRobinPolicy() },
    queryOptions: { prepare: true, consistency: cassandra.types.consistencies.quorum },
    socketOptions: { readTimeout: 0 },
  })
  try {
    for (let node = 1; node <= Number(values.nodes); node++) {
      servers.push(
        await startNode(`${NETWORK}.${node}`, null, node === 1 ? ["--begin"] : ["--seeds", `${NETWORK}.1:7000`]),
      )
    }
    await client.execute(
      `CREATE KEYSPACE bench WITH replication = {'class': 'SimpleStrategy', 'replication_factor': ${values.replicas}}`,
    )
    await client.execute(`CREATE TABLE bench.items (id int PRIMARY KEY, embedding vector<float, ${values.dimension}>)`)
    await client.execute("CREATE CUSTOM INDEX ON bench.items (embedding) USING 'StorageAttachedIndex'")
    const draw = embeddings(Number(values.dimension))
    const vectors = Array.from({ length: Number(values.vectors) }, draw)
    for (let from = 0; from < vectors.length; from += WRITES_AT_ONCE) {
      const some = vectors.slice(from, from + WRITES_AT_ONCE)
      await Promise.all(
        some.map((vector, at) =>
          client.execute("INSERT INTO bench.items (id, embedding) VALUES (?, ?)", [from + at, bytesOf(vector)]),
        ),
      )
    }
    printTable([
      {
        ...values,
        ...(await measure(client, servers, vectors, Array.from({ length: Number(values.searches) }, draw))),
      },
    ])
  } finally {
    await client.shutdown()
    await Promise.all(servers.map((server) => server.stop()))
  }
}

async function measure(
  client: cassandra.Client,
  servers: readonly ServerProcess[],
  vectors: readonly Float32Array[],
  queryVectors: readonly Float32Array[],
): Promise<Record<string, number>> {
  const cpuMs = (): number => servers.reduce((sum, { pid }) => sum + cpuTime(pid).allUs / 1000, 0)
  const search = async (wanted: Float32Array): Promise<number[]> =>
    (await client.execute(SEARCH, [bytesOf(wanted)])).rows.map((row) => row["id"] as number)
  const loadedMs = cpuMs()
  // A node loads its vectors into memory on its first search, so send one search per node and wait for the build.
  for (const wanted of queryVectors.slice(0, servers.length)) await search(wanted)
  for (const { pid } of servers) await untilIdle(pid, MAX_BUILD_MS)
  const builtMs = cpuMs()
  let hits = 0
  for (const [number, wanted] of queryVectors.entries()) {
    const found = await search(wanted)
    if (number < RECALL_SEARCHES) hits += nearestOf(vectors, wanted).filter((id) => found.includes(id)).length
  }
  const warmMs = cpuMs()
  const latenciesMs: number[] = []
  for (const wanted of queryVectors) {
    const startedMs = performance.now()
    await search(wanted)
    latenciesMs.push(performance.now() - startedMs)
  }
  return {
    "build, CPU s": (builtMs - loadedMs) / 1000,
    "CPU ms, all nodes": (cpuMs() - warmMs) / queryVectors.length,
    "median ms": median(latenciesMs),
    recall: hits / LIMIT / Math.min(RECALL_SEARCHES, queryVectors.length),
    "resident MiB": Math.max(...servers.map(({ pid }) => residentMiB(pid))),
  }
}

/** Returns a generator of random unit vectors that resemble embeddings. */
function embeddings(dimension: number): () => Float32Array {
  const axes = Array.from({ length: dimension }, () => noise(LATENT))
  return () => {
    const point = noise(LATENT)
    const vector = noise(dimension).map((float, place) => 0.3 * float + dot(axes[place]!, point))
    const length = Math.sqrt(dot(vector, vector))
    return vector.map((float) => float / length)
  }
}

function noise(dimension: number): Float32Array {
  return new Float32Array(dimension).map(() => Math.random() - 0.5)
}

function dot(a: Float32Array, b: Float32Array): number {
  let sum = 0
  for (let place = 0; place < a.length; place++) sum += a[place]! * b[place]!
  return sum
}

function nearestOf(vectors: readonly Float32Array[], wanted: Float32Array): number[] {
  return vectors
    .map((vector, id) => ({ id, near: dot(vector, wanted) }))
    .toSorted((a, b) => b.near - a.near)
    .slice(0, LIMIT)
    .map(({ id }) => id)
}

function bytesOf(vector: Float32Array): Buffer {
  return Buffer.from(vector.slice().buffer).swap32()
}
