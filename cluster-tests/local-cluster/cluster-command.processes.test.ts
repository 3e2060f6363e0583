// `belvedere start` keeps running when its nodes exit, and `belvedere cluster` controls them from another terminal.
import { readFileSync } from "node:fs"
import { createServer } from "node:net"
import { Client, types } from "cassandra-driver"
import { afterAll, beforeAll, expect, test } from "vitest"
import { KEYSPACE, createAtlas } from "../../cli/local/atlas.ts"
import { addressAfter } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { type Launched, belvedere, launch, survivors, temporaryDirectory } from "../processes/launcher.ts"

const directory = temporaryDirectory()
const data = ["--data", directory.path]
let launched: Launched

function cluster(...args: readonly string[]): ReturnType<typeof belvedere> {
  return belvedere("cluster", ...args, ...data)
}

/** Returns the name and state of each node, such as "node1 running". */
async function states(): Promise<string[]> {
  const { out } = await cluster("status")
  return out
    .trimEnd()
    .split("\n")
    .map((line) =>
      line
        .split(/ +/)
        .filter((_, index) => index !== 1)
        .slice(0, 2)
        .join(" "),
    )
}

async function waitForStderr(pattern: RegExp): Promise<string> {
  for (let left = 200; left > 0; left--) {
    if (pattern.test(launched.errors())) return launched.errors()
    await new Promise((done) => setTimeout(done, 50))
  }
  throw new Error(`nothing like ${String(pattern)} in:\n${launched.errors()}`)
}

beforeAll(async () => {
  launched = await launch("belvedere start", directory.path)
})
afterAll(async () => {
  launched?.process.kill("SIGTERM")
  await launched?.exit
  directory.remove()
})

test("a node that exits is reported with its last log lines and the command that restarts it", async () => {
  process.kill(launched.pids[1]!, "SIGKILL")
  const text = await waitForStderr(/Start it again/)
  expect(text).toMatch(/^node2 exited unexpectedly \(SIGKILL\)\. Its last lines:\n {4}INFO .*\n/)
  expect(text).toContain(`Start it again with: npm run belvedere -- cluster start node2 --data ${directory.path}\n`)
  expect(await states()).toEqual(["node1 running", "node2 stopped"])
  expect((await cluster("status")).out).toMatch(/node2 .* exited unexpectedly at \d\d:\d\d:\d\d \(SIGKILL\)/)

  expect(await cluster("start", "node2")).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^node2 is running \(process \d+\)\n$/),
  })
  expect(await states()).toEqual(["node1 running", "node2 running"])
})

test("an error that a running node logs is printed", async () => {
  const client = new Client({ contactPoints: [`${FIRST_ADDRESS}:9042`], localDataCenter: "datacenter1" })
  try {
    await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
    await client.execute("CREATE TABLE ks.t (id int PRIMARY KEY)")
    expect(await belvedere("fault", "disk-full", "node1", "--path", "commitlog", ...data)).toMatchObject({ code: 0 })
    await client
      .execute("INSERT INTO ks.t (id) VALUES (1)", [], { consistency: types.consistencies.all })
      .catch(() => undefined)
    expect(await waitForStderr(/^node1 ERROR .*Writes are rejected: no space left on the disk/m)).toMatch(/ENOSPC/)
  } finally {
    await belvedere("fault", "heal", ...data)
    await client.shutdown()
  }
})

test("the launcher keeps running with all nodes stopped, and they can all be restarted", async () => {
  expect(await cluster("kill", "node1", "node2")).toMatchObject({
    code: 0,
    out: expect.stringContaining("node1 was killed\n"),
  })
  expect(await states()).toEqual(["node1 stopped", "node2 stopped"])
  expect(await cluster("start", "node1", "node2")).toMatchObject({ code: 0 })
  expect(await cluster("restart", "node1")).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^node1 was restarted/),
  })
  expect(await cluster("stop", "node2")).toMatchObject({ code: 0, out: "node2 is stopped\n" })
  expect(await states()).toEqual(["node1 running", "node2 stopped"])
})

test("redundant commands are reported as such, and impossible ones are rejected", async () => {
  expect(await cluster("stop", "node2")).toMatchObject({ code: 0, out: "node2 is already stopped\n" })
  expect(await cluster("kill", "node2")).toMatchObject({ code: 2, error: "error: node2 is not running\n" })
  expect(await cluster("start", "node1")).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^node1 is already running \(process \d+\)\n$/),
  })
  expect(await cluster("start", "node3")).toMatchObject({
    code: 1,
    error: "error: there is no node3; the nodes are node1, node2\n",
  })
  expect(await cluster("burn", "node1")).toMatchObject({
    code: 1,
    error: expect.stringContaining("unknown command 'burn'"),
  })
  expect(await belvedere("start", "--empty", ...data)).toMatchObject({
    code: 1,
    error: `A cluster is already running in ${directory.path}: npm run belvedere -- cluster status --data ${directory.path}\n`,
  })
})

test("the cluster starts although one node fails to, and exits with code 1 only when no node starts", async () => {
  const other = temporaryDirectory()
  const address = addressAfter(FIRST_ADDRESS, 100)
  const taken = createServer()
  const take = (of: string): Promise<void> => new Promise((done) => taken.listen(9042, of, done))
  const free = (): Promise<unknown> => new Promise((done) => taken.close(done))
  const args = ["--empty", "--json", "--nodes", "2", "--first-address", address, "--data", other.path]
  try {
    await take(address)
    expect(await belvedere("start", ...args)).toMatchObject({
      code: 1,
      out: "",
      error: expect.stringMatching(
        /^node1 exited unexpectedly \(code 1\)[^]*EADDRINUSE[^]*No node could be started\. A new cluster cannot start without node1\.\n$/,
      ),
    })
    // No cluster is running, so the message must not suggest restarting the node. It suggests another address instead.
    const { error } = await belvedere("start", ...args)
    expect(error).not.toContain("again with")
    expect(error).toMatch(/use these free addresses:\n {2}npm start -- --(first-address|native-port) /)
    await free()
    await take(addressAfter(address, 1))
    const second = await launch("belvedere start", other.path, address)
    expect(second.pids.map((pid) => pid === null)).toEqual([false, true])
    expect(second.errors()).toMatch(
      /^node2 exited unexpectedly \(code 1\)[^]*EADDRINUSE[^]*\nStart it again with: [^\n]* cluster start node2 --data [^\n]*\n$/,
    )
    await free()
    expect(await belvedere("cluster", "start", "node2", "--data", other.path)).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^node2 is running/),
    })
    second.process.kill("SIGTERM")
    expect(await second.exit).toBe(0)
  } finally {
    taken.close()
    other.remove()
  }
})

test("the sample data set is ready when the cluster restarts with fewer or more nodes", async () => {
  const other = temporaryDirectory()
  const address = addressAfter(FIRST_ADDRESS, 100)
  const client = new Client({ contactPoints: [`${address}:9042`], localDataCenter: "datacenter1" })
  let running = await launch("belvedere start", other.path, address)
  const restart = async (nodes: string): Promise<string> => {
    running.process.kill("SIGTERM")
    expect(await running.exit).toBe(0)
    running = await launch("belvedere start", other.path, address, ["--nodes", nodes])
    return running.errors()
  }
  try {
    await createAtlas(client, 2)
    await client.execute(
      `INSERT INTO ${KEYSPACE}.loads (name, cities, finished) VALUES ('cities', 0, toTimestamp(now()))`,
    )
    await client.shutdown()
    expect(await restart("1")).toMatch(/^\S+ has the data of 2 nodes: --nodes 2 starts them all\.\n/)
    expect(await restart("3")).toBe("")
    expect(running.pids.map((pid) => pid === null)).toEqual([false, false, false])
  } finally {
    running.process.kill("SIGTERM")
    await running.exit
    other.remove()
  }
})

test("concurrent commands leave one process per node", async () => {
  const answers = await Promise.all([
    cluster("start", "node2"),
    cluster("start", "node2"),
    cluster("restart", "node2"),
    cluster("start", "node1"),
  ])
  expect(
    answers
      .filter(({ code }) => code !== 0)
      .map(({ error }) => error)
      .join(""),
  ).toMatch(/^(error: node2 exited before it was ready[^]*)?$/)
  expect(await states()).toEqual(["node1 running", "node2 running"])
})

test("commands require the token stored in the data directory", async () => {
  const { url } = JSON.parse(readFileSync(`${directory.path}/cluster.json`, "utf8")) as { url: string }
  const response = await fetch(`${url}/nodes/node1/kill`, {
    method: "POST",
    headers: { authorization: "Bearer guessed" },
  })
  expect(response.status).toBe(403)
  expect(await states()).toEqual(["node1 running", "node2 running"])
})

test("commands report that the cluster has ended", async () => {
  const { out } = await cluster("status")
  const pids = [...out.matchAll(/process (\d+)/g)].map((match) => Number(match[1]))
  launched.process.kill("SIGKILL")
  await launched.exit
  expect(await survivors(pids)).toEqual([])
  expect(await cluster("status")).toMatchObject({
    code: 2,
    error: `error: the cluster in ${directory.path} has ended: process ${launched.process.pid}, which ran its nodes, does not respond\n`,
  })
  // The files that the killed launcher left behind do not block the next start.
  launched = await launch("belvedere start", directory.path)
  expect(await states()).toEqual(["node1 running", "node2 running"])
  launched.process.kill("SIGTERM")
  expect(await launched.exit).toBe(0)
  expect(await cluster("start", "node1")).toMatchObject({
    code: 2,
    error: expect.stringContaining(`error: no cluster is running in ${directory.path}`),
  })
})
