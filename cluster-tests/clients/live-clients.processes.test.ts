// The package's `subscribe` and the built-in shell, following live queries on an embedded cluster through faults.
import { getEventListeners, once } from "node:events"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { Client, errors, types } from "cassandra-driver"
import { afterAll, afterEach, expect, onTestFinished, test, vi } from "vitest"
import { runScriptFile } from "../../cli/shell/run-script.ts"
import { type LiveUpdate, startCluster, subscribe } from "../../simulation/embedded/start-cluster.ts"
import { TerminalShell, outputOf, spawnShell } from "./built-in-shell.ts"
import { installPython } from "./python.ts"

interface Score {
  readonly player: string
  readonly points: number
}

vi.setConfig({ testTimeout: 180_000, hookTimeout: 120_000 })
const SCHEMA = `CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}; USE ks;
  CREATE TABLE scores (game int, player text, points int, PRIMARY KEY (game, player));
  CREATE MATERIALIZED VIEW leaders AS SELECT * FROM scores
    WHERE game IS NOT NULL AND player IS NOT NULL AND points IS NOT NULL PRIMARY KEY (game, points, player)`
const SELECT = "SELECT player, points FROM ks.scores WHERE game = 1"
const SUBSCRIBE = `SUBSCRIBE TO (${SELECT});`
const PATIENTLY = { timeout: 60_000 }
const { all, quorum } = types.consistencies
const home = mkdtempSync(join(tmpdir(), "belvedere-live-"))
const cluster = await startCluster({ nodes: 3, schema: SCHEMA })
const [host, port] = cluster.contactPoints[0]!.split(":") as [string, string]
const VARIABLES = { HOME: home, CQLSH_HOST: host, CQLSH_PORT: port }

afterEach(() => cluster.reset())
afterAll(() => cluster.stop().then(() => rmSync(home, { recursive: true })))

function newClient(): Client {
  const client = new Client({ ...cluster.clientOptions, queryOptions: { consistency: quorum } })
  onTestFinished(() => client.shutdown())
  return client
}

function score(player: string, points: number): Promise<void> {
  return cluster.execute(`UPDATE ks.scores SET points = ${points} WHERE game = 1 AND player = '${player}'`)
}

async function until(updates: AsyncIterator<LiveUpdate<Score>>, rows: Score[]): Promise<void> {
  await expect.poll(async () => (await updates.next()).value.rows, { ...PATIENTLY, interval: 1 }).toEqual(rows)
}

test("subscribe yields rows and changes, and leaves earlier updates unchanged", async () => {
  const updates = subscribe<Score>(newClient(), `${SELECT};`)
  const seen = [(await updates.next()).value]
  const remove = (): Promise<void> => cluster.execute("DELETE FROM ks.scores WHERE game = 1")
  for (const write of [() => score("a", 1), () => score("a", 2), remove]) {
    const next = updates.next()
    await write()
    seen.push((await next).value)
  }
  const [first, second] = [1, 2].map((points) => ({ player: "a", points }))
  const reset = { op: "reset" }
  const added = (row: unknown): object => ({ op: "upsert", row, previous: null })
  expect(seen).toEqual([
    { rows: [], changes: [reset] },
    { rows: [first], changes: [added(first)] },
    { rows: [second], changes: [{ op: "upsert", row: second, previous: first }] },
    { rows: [], changes: [{ op: "delete", row: second }] },
  ])
})

test("subscribe keeps a leaderboard in order", async () => {
  const query = "SELECT player, points FROM ks.leaders WHERE game = :game ORDER BY points DESC LIMIT 3 -- top three"
  const updates = subscribe<Score>(newClient(), query, { game: 1 })
  const model = new Map<string, Score>()
  let shown = ""
  for (let step = 0; step < 23; step++) {
    const row = { player: `p${step % 5}`, points: (step * 7) % 23 }
    await score(row.player, row.points)
    const top = [...model.set(row.player, row).values()].sort((a, b) => b.points - a.points).slice(0, 3)
    if (JSON.stringify(top) !== shown) await until(updates, top)
    shown = JSON.stringify(top)
  }
})

test("subscribe fails over when its coordinator is killed", async () => {
  const client = newClient()
  const execute = vi.spyOn(client, "execute")
  const onRetry = vi.fn()
  const updates = subscribe<Score>(client, `/* whole */ ${SUBSCRIBE}`, [], { onRetry })
  await updates.next()
  const { info } = (await execute.mock.results.at(-1)!.value) as types.ResultSet
  const arrived = until(updates, [{ player: "a", points: 1 }])
  await cluster.kill(`node${cluster.contactPoints.indexOf(info.queriedHost) + 1}`)
  await score("a", 1)
  await arrived
  expect(onRetry).toHaveBeenCalled()
})

test("subscribe reports an outage, and yields when it ends", async () => {
  const onRetry = vi.fn()
  const updates = subscribe(newClient(), SELECT, [], { consistency: all, onRetry })
  await updates.next()
  const next = updates.next()
  await cluster.kill("node3")
  await expect.poll(() => onRetry.mock.calls.length, PATIENTLY).toBeGreaterThan(1)
  await cluster.start("node3")
  expect((await next).value).toMatchObject({ rows: [] })
})

test("subscribe accepts comments around the final semicolon, but no second statement", async () => {
  const client = newClient()
  const select = `SELECT player AS "a;" /* ; */ FROM ks.scores WHERE game = 1 AND player IN (''';--', $$;$$)`
  for (const end of ["; -- comment", "; /* a; */ // b;\n", " -- it's;\n;", " -- comment"])
    expect((await subscribe(client, select + end).next()).value).toMatchObject({ rows: [] })
  await expect(subscribe(client, `${SELECT}; ${SELECT}`).next()).rejects.toMatchObject({
    code: types.responseErrorCodes.syntaxError,
  })
})

test("subscribe ends on an abort, a permanent error or the client's shutdown", async () => {
  const client = newClient()
  const controller = new AbortController()
  const { signal } = controller
  const aborted = subscribe(client, SELECT, [], { signal })
  await aborted.next()
  expect(getEventListeners(signal, "abort")).toEqual([])
  const waiting = aborted.next()
  controller.abort()
  expect((await waiting).done).toBe(true)
  expect((await subscribe(client, SELECT, [], { signal }).next()).done).toBe(true)
  await expect(subscribe(client, "SELECT nothing FROM ks.scores").next()).rejects.toThrow("Undefined column name")
  await expect(subscribe(client, SELECT, [], { limit: 1 } as object).next()).rejects.toThrow("unknown option: limit")
  const updates = subscribe(client, SELECT)
  await updates.next()
  await Promise.all([expect(updates.next()).rejects.toThrow("shutdown"), client.shutdown()])
})

test.each([
  ["ALTER TABLE ks.gone DROP v", "Undefined column name v"],
  ["DROP TABLE ks.gone", "gone does not exist"],
])("subscribe throws after %s", async (change, message) => {
  await cluster.execute("DROP TABLE IF EXISTS ks.gone; CREATE TABLE ks.gone (p int PRIMARY KEY, v int)")
  let retries = 0
  const onRetry = (): void => expect(++retries).toBeLessThan(6)
  const updates = subscribe(newClient(), "SELECT p, v FROM ks.gone", [], { onRetry })
  await updates.next()
  await cluster.execute(change)
  await expect(Array.fromAsync(updates)).rejects.toThrow(message)
})

test("subscribe throws if its first read fails, as it does over too many tombstones", async () => {
  const client = newClient()
  const failure = new errors.ResponseError(types.responseErrorCodes.readFailure, "Server failure during read query")
  await client.connect()
  vi.spyOn(client, "execute").mockRejectedValueOnce(failure)
  await expect(subscribe(client, SELECT).next()).rejects.toBe(failure)
})

test("shell -e prints changes across a restart of its node, until Ctrl-C", async () => {
  await score("a long name", 1)
  const child = spawnShell(["-e", `PAGING OFF; CONSISTENCY QUORUM; ${SUBSCRIBE}`], VARIABLES)
  onTestFinished(() => void child.kill())
  const output = outputOf(child)
  let text = ""
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (part: string) => (text += part))
  const printed = (part: string): Promise<void> => expect.poll(() => text, PATIENTLY).toContain(part)
  await printed(" upsert | a long name |      1\n")
  await score("b", 2)
  await printed(" upsert |           b |      2\n")
  await cluster.kill("node1")
  await printed("Subscription interrupted")
  await score("c", 3)
  await cluster.start("node1")
  await printed(" upsert |           c |      3\n")
  child.kill("SIGINT")
  expect(await output).toMatchObject({ code: 130, stderr: expect.stringContaining("Subscription resumed.") })
  expect(text).not.toMatch(/progress|op_from/)
})

test("the shell ends when its reader closes the pipe", async () => {
  const child = spawnShell([], VARIABLES)
  onTestFinished(() => void child.kill())
  const exit = once(child, "exit")
  child.stdin.end(SUBSCRIBE)
  await once(child.stdout, "data")
  await once(child.stdout.destroy(), "close")
  await score("a", 1)
  expect(await exit).toEqual([0, null])
})

test("on a terminal, Ctrl-C returns to the prompt", async () => {
  await installPython()
  const terminal = new TerminalShell([], VARIABLES)
  onTestFinished(() => terminal.stop())
  await terminal.type("", /cqlsh> $/)
  await terminal.type(`EXPAND ON; ${SUBSCRIBE}\r`, /reset/)
  await score("a", 1)
  await terminal.type("", /op +\| upsert\n player \| a\n/)
  await terminal.type("\x03", /cqlsh> $/)
  await terminal.type(`${SELECT};\r`, /\(\d rows\)\ncqlsh> $/)
  await terminal.type("HELP subscribe\r", /until Ctrl-C/)
})

test("scripts that must end refuse a subscription", async () => {
  const path = join(home, "init.cql")
  writeFileSync(path, SUBSCRIBE)
  const refusal = expect.stringContaining("init.cql:1:SUBSCRIBE never ends")
  for (const args of [
    ["-f", path],
    ["-e", `SOURCE '${path}'`],
  ])
    expect(await outputOf(spawnShell(args, VARIABLES))).toMatchObject({ code: 2, stderr: refusal })
  const print = vi.fn()
  const options = { host, port: Number(port), connectTimeoutMs: 60_000, requestTimeoutMs: 60_000 }
  expect(await runScriptFile(path, options, { print, printError: print })).toBe(false)
  expect(print).toHaveBeenCalledWith(refusal)
  await expect(cluster.execute(SUBSCRIBE)).rejects.toThrow(/pag(e|ing)/i)
})
