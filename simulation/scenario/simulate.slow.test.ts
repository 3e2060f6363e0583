import { expect, test } from "vitest"
import { forSeeds } from "../../cluster-tests/simulated/seeds.ts"
import { drawScenario } from "./draw-scenario.ts"
import { parseScenario } from "./parse-scenario.ts"
import { type SimulationResult, simulate } from "./simulate.ts"
import { htmlTimeLine, textTimeLine } from "./time-line.ts"

const run = (text: string, seed = 1): Promise<SimulationResult> => simulate(parseScenario(text), seed)
const ONE_ROW = "cluster nodes=1\nCREATE TABLE ks.t (k text PRIMARY KEY)\nINSERT INTO ks.t (k)\n  VALUES ('<b> => c')\n"

forSeeds("a random scenario passes", 1, async (seed) => {
  expect((await run(drawScenario(seed), seed)).failure).toBeNull()
})

test("a seed gives the same run again, with a node that joins, one that leaves and a disk that fails", async () => {
  const text = "cluster nodes=2 copies=2\nload sets\nadd\nremove node1\ndisk-error node2\nwait 200ms\nkill node2\ncheck"
  const first = await run(text)
  expect(first.failure).toBeNull()
  expect(await run(text)).toEqual(first)
})

test("a counter update that loses its quorum while the leader syncs is not reported as unavailable", async () => {
  const text =
    "cluster nodes=2 copies=2 sync=batch\nload counters\ndisk-slow node1 500ms\nwait 300ms\nkill node2\nwait 2s\ncheck"
  expect((await run(text)).failure).toBeNull()
})

test("a TRUNCATE rejected for lack of a voter majority removes nothing, and does not fail the run", async () => {
  // Four of seven replicas are a quorum, but two of five voters are not a majority.
  // The seed decides the order of joining, and so whether the first three nodes are voters.
  const text =
    "cluster nodes=7 copies=7\nload truncations\nwait 300ms\nkill node1\nkill node2\nkill node3\nwait 6s\ncheck"
  const timeLines: string[] = []
  for (const seed of [1, 2, 3, 4, 5, 6]) {
    const { failure, history } = await run(text, seed)
    expect(failure, `seed ${seed}`).toBeNull()
    timeLines.push(textTimeLine(history))
  }
  expect(timeLines.join("\n")).toMatch(/TRUNCATE .* => error server: Schema and topology changes need a majority/)
})

test.each([
  ["SELECT k FROM ks.t => nothing", "but got '<b> => c'"],
  ["SELECT k FROM ks.t => error", "expected error"],
  ["eventually SELECT k FROM ks.u", "error invalid"],
  ["SELECT k FROM ks.t => ONE SELECT k FROM ks.t WHERE k = 'a'", "ghost row"],
])("an unmet expectation fails at its line: %s", async (line, message) => {
  expect((await run(ONE_ROW + line)).failure).toMatchObject({
    message: expect.stringContaining(message),
    step: { line: 5 },
  })
})

test("a write to the only replica times out while its disk hangs, and heal releases the disk", async () => {
  const write = "INSERT INTO ks.t (k) VALUES ('a')"
  const text = `${ONE_ROW.replace("nodes=1", "nodes=1 sync=batch")}disk-slow node1 1h\n${write} => error\nheal\neventually ${write}`
  expect((await run(text)).failure).toBeNull()
})

test("a large write times out under a limited bandwidth, and a small one does not", async () => {
  const write = (bytes: number): string => `INSERT INTO ks.t (k) VALUES ('${"x".repeat(bytes)}')`
  const text = `${ONE_ROW.replace("nodes=1", "nodes=2 copies=2")}bandwidth 100kbit\n${write(10)}\n${write(60_000)} => error\nheal\neventually ${write(60_000)}`
  expect((await run(text)).failure).toBeNull()
})

test.each([
  ["--table ks.t", "TRUNCATE ks.t"],
  ["--table KS.T", "SELECT k FROM ks.t"],
  ["--statement alter", "ALTER TABLE ks.t ADD v int"],
])("a reply rule with %s matches %s", async (rule, statement) => {
  expect((await run(`${ONE_ROW}reply ${rule} --error Overloaded\n${statement} => error overloaded`)).failure).toBeNull()
})

test("views converge after partial writes and dropped connections", async () => {
  const rules = "reply --applied-on 1 --rate 15%\nreply --disconnect after --rate 10%"
  const { failure, history } = await run(`cluster nodes=3\nload views\n${rules}\nwait 1s\ncheck`)
  expect(failure).toBeNull()
  expect(textTimeLine(history)).toContain("error writeTimeout")
  expect(textTimeLine(history)).toContain("error closed")
})

test("a user's check that returns false fails the run", async () => {
  const { failure } = await run(`cluster nodes=1\nload "${import.meta.dirname}/testdata/never-right.mjs"\ncheck`)
  expect(failure?.message).toContain("check() returned false")
})

test("timelines show statements and faults, and values are escaped in HTML", async () => {
  const result = await run(`${ONE_ROW}reply --error Overloaded\nSELECT k FROM ks.t => error overloaded`)
  expect(textTimeLine(result.history)).toMatch(
    /== reply --error Overloaded\n.* node1 QUORUM SELECT k FROM ks.t => error overloaded/,
  )
  expect(htmlTimeLine("<b>", ONE_ROW, result)).not.toContain("<b>")
})

test("a data centre stands for the nodes that it has at that step", async () => {
  const { failure } = await run(`cluster nodes=3 dataCenters=3 racks=2 copies=1
add
node4 SELECT data_center, rack FROM system.local => 'dc1' | 'rack2'
CREATE TABLE ks.t (k int PRIMARY KEY)
remove node1
kill dc1,dc2
node3 LOCAL_QUORUM INSERT INTO ks.t (k) VALUES (1)
start dc1
flush dc1
node4 LOCAL_QUORUM SELECT k FROM ks.t WHERE k = 2 => nothing
node1 SELECT k FROM ks.t`)
  expect(failure).toMatchObject({ step: { line: 11 }, message: expect.stringContaining("there is no node1") })
})

test.each([
  ["", "the scenario has no steps"],
  ["cluster nodes=2 dataCenters=2\nkill dc3", "expected one of node1, node2, dc1, dc2"],
  ["partition datacenter1", "the data centres are dc1"],
  ["cluster nodes=0", "from 1 to 50"],
  ["heal\nkill node4", "line 2: expected one of"],
  ["load sets", "no `check` follows"],
  ["wait soon", "expected a time"],
  ["selct 1", "unknown step"],
  ["drop all", "expected a percentage"],
  ["repeat many SELECT 1", "expected a count"],
  ["SELECT 1 =>", "expected a result"],
  ["heal\ncluster nodes=2", "must come first"],
  ["cluster constructor=1", "unknown knob"],
])("a mistake is reported before anything runs: %j", (text, message) => {
  expect(() => parseScenario(text)).toThrow(message)
})
