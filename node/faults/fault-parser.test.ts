// Tests parsing the arguments of `belvedere fault`, and the fault settings that each node gets from them.
import { expect, test } from "vitest"
import { namedNodes } from "../members/local-layout.ts"
import { ClusterFaults, type FaultyNode } from "./cluster-faults.ts"
import { FAULT_USAGE, parseFault } from "./fault-parser.ts"
import { readNodeFaults } from "./node-faults.ts"

const NAMES = ["node1", "node2", "node3"]
const NODES = namedNodes({ dataCenters: 2, racks: 1 }, 3)
const parse = (args: string): unknown => parseFault(args.split(" "), NODES)

test("every usage that the help shows is understood", () => {
  for (const [usage] of FAULT_USAGE) {
    const args = usage.replace(/[[\]]/g, "")
    expect(parse(args), args).toBeTypeOf("object")
    expect(parse(args.replace(/ \[.*\]/, "")), usage).toBeTypeOf("object")
  }
})

test("durations, percentages and options", () => {
  expect(parse("delay 1.5s+-20ms node1-node3")).toEqual({
    kind: "delay",
    delayMs: 1500,
    jitterMs: 20,
    link: ["node1", "node3"],
  })
  expect(parse("bandwidth 0.4Mbit")).toEqual({ kind: "bandwidth", bytesPerSecond: 50_000, link: null })
  expect(parse("drop 0.5%")).toEqual({ kind: "drop", fraction: 0.005, link: null })
  expect(parse("clock node2 -2m")).toEqual({ kind: "clock", node: "node2", offsetMs: -120_000 })
  expect(parse("clock advance 2d")).toEqual({ kind: "advance", ms: 172_800_000 })
  expect(parse("partition --one-way node2 node1,node3")).toEqual({
    kind: "partition",
    groups: [["node2"], ["node1", "node3"]],
    isOneWay: true,
  })
  expect(parse("partition node2")).toEqual({
    kind: "partition",
    groups: [["node2"], ["node1", "node3"]],
    isOneWay: false,
  })
  expect(parse("disk-slow node1 1s --operation sync --path=commitlog")).toEqual({
    kind: "disk",
    node: "node1",
    faults: [{ kind: "sync", code: null, delayMs: 1000, path: "commitlog" }],
  })
  expect(parse("reply --error writetimeout --consistency local_quorum --node node3")).toEqual({
    kind: "reply",
    node: "node3",
    rule: {
      table: null,
      statement: null,
      consistency: "local_quorum",
      error: "WriteTimeout",
      delayMs: 0,
      isOnce: false,
    },
  })
})

test.each([
  ["", "unknown fault"],
  ["burn node1", 'unknown fault "burn"; the faults are partition, delay'],
  ["partition", "expected nodes"],
  ["partition node4", "there is no node4; the nodes are node1, node2, node3"],
  [
    "partition dc1",
    "there is no dc1; the nodes are node1, node2, node3, and the data centres are datacenter1, datacenter2",
  ],
  ["partition node3 datacenter1", "on one side only"],
  ["partition datacenter1,datacenter2", "no node is left"],
  ["delay 1s node2-datacenter2", "expected two nodes"],
  ["delay 1s datacenter1-datacenter3", "there is no datacenter3"],
  ["partition node1 node1,node2", "on one side only"],
  ["partition node1,node2,node3", "no node is left"],
  ["delay fast", "expected a time"],
  ["delay 1s±1s±1s", "one ±"],
  ["delay 1s node1", "expected two nodes"],
  ["delay 1s node1-node1", "expected two nodes"],
  ["drop 101%", "expected a percentage"],
  ["bandwidth 2MB", "expected a rate"],
  ["bandwidth 1kbit", "expected a rate from 100kbit"],
  ["drop 5", "expected a percentage"],
  ["clock node1 3s", "expected + or -"],
  ["clock advance 999999999d", "expected a time"],
  ["disk-full node1 --operation sync", "operations of this fault: write"],
  ["disk-full node1 now", "unexpected arguments: now"],
  ["reply --table ks.t", "specify the reply"],
  ["reply --error Nonsense", "unknown error Nonsense; the errors are WriteTimeout"],
  ["reply --error Overloaded --table t", "with its keyspace"],
  ["reply --error Overloaded --consistency MOST", "unknown consistency level MOST"],
  ["reply --rate 5%", "specify the reply"],
  ["reply --applied --rate 5", "expected a percentage"],
  ["reply --applied --seed 7", "--seed needs --rate"],
  ["reply --applied --rate 5% --seed x", "--seed needs a whole number"],
  ["reply --applied-on 0", "--applied-on needs a whole number of at least 1"],
  ["reply --applied --applied-on 1", "either --applied or --applied-on"],
  ["reply --applied --error Unavailable", "cannot fail with Unavailable"],
  ["reply --applied-on 1 --error Overloaded", "cannot fail with Overloaded"],
  ["reply --disconnect", "--disconnect needs before or after"],
  ["reply --disconnect soon", "--disconnect needs before or after"],
  ["reply --disconnect before --applied", "applies nothing"],
  ["reply --disconnect after --error Overloaded", "omit --error"],
  ["reply --error", "--error needs a value"],
  ["partition node1 --twoway", "there is no --twoway"],
  ["constructor", "unknown fault"],
  ["reply --error Overloaded --statement --once", "--statement needs a value"],
])("refused: %s", (args, why) => {
  expect(() => parse(args)).toThrow(why)
})

function clusterOf(names: readonly string[]): { readonly nodes: FaultyNode[]; readonly faults: ClusterFaults } {
  const nodes = names.map((name, index) => ({
    name,
    dataCenter: "datacenter1",
    address: `10.0.0.${index + 1}`,
    listenPort: 7000,
    adminPort: 7199,
    takesFaults: false,
    isPaused: false,
    resume: () => undefined,
  }))
  return { nodes, faults: new ClusterFaults(nodes) }
}

test("each node gets its own side of a link fault", async () => {
  const {
    nodes: [one, two, three],
    faults,
  } = clusterOf(NAMES)
  expect(faults.of(one!)).toBeNull()
  await faults.add(["partition", "node1", "node2", "--one-way"])
  expect(faults.of(one!)?.links).toEqual({
    "10.0.0.2:7000": expect.objectContaining({ losesSent: true, losesReceived: false }),
  })
  expect(faults.of(two!)?.links).toEqual({
    "10.0.0.1:7000": expect.objectContaining({ losesSent: false, losesReceived: true }),
  })
  expect(faults.of(three!)?.links).toEqual({})
  await faults.heal()
  await faults.add(["delay", "10ms", "node1-node2"])
  await faults.add(["delay", "5ms±1ms"])
  await faults.add(["drop", "50%"])
  await faults.add(["drop", "50%", "node1-node3"])
  expect(faults.of(one!)?.links).toMatchObject({
    "10.0.0.2:7000": { delayMs: 15, jitterMs: 1, dropShare: 0.5 },
    "10.0.0.3:7000": { delayMs: 5, dropShare: 0.75 },
  })
  // A node must parse the settings that it is sent without loss.
  expect(readNodeFaults(JSON.stringify(faults.of(one!)))).toEqual(faults.of(one!))
})

test("healing restores the wall clock, but timers stay advanced", async () => {
  const {
    nodes: [one, two],
    faults,
  } = clusterOf(NAMES)
  const { number } = await faults.add(["clock", "advance", "1h"])
  await faults.add(["clock", "advance", "1m"])
  await faults.add(["clock", "node2", "+3s"])
  expect(faults.of(one!)?.clock).toEqual({ wallMs: 0, advancedMs: 3_660_000 })
  expect(faults.of(two!)?.clock).toEqual({ wallMs: 3000, advancedMs: 3_660_000 })
  await faults.heal([number])
  expect(faults.of(one!)?.clock).toEqual({ wallMs: -3_600_000, advancedMs: 3_660_000 })
  await faults.heal()
  expect(faults.of(two!)?.clock).toEqual({ wallMs: -3_660_000, advancedMs: 3_660_000 })
})

test("a node reads reply rules with and without the optional properties", async () => {
  const { nodes, faults } = clusterOf(NAMES)
  await faults.add("reply --applied-on 2 --disconnect after --rate 5% --seed 7".split(" "))
  await faults.add(["reply", "--applied"])
  expect(readNodeFaults(JSON.stringify(faults.of(nodes[0]!))).replies).toMatchObject([
    { appliedOn: 2, disconnect: "after", rate: 0.05, seed: 7, salt: "node1" },
    { isApplied: true },
  ])
  const plain = {
    id: 1,
    table: null,
    statement: null,
    consistency: null,
    error: "Overloaded",
    delayMs: 0,
    isOnce: true,
  }
  expect(readNodeFaults(JSON.stringify({ replies: [plain] })).replies).toStrictEqual([plain])
})

test("a --once reply goes to the first node that claims it", async () => {
  const {
    nodes: [one, two],
    faults,
  } = clusterOf(NAMES)
  const { number } = await faults.add(["reply", "--error", "Overloaded", "--once"])
  await faults.add(["reply", "--error", "Overloaded", "--node", "node2"])
  expect([one, two].map((node) => faults.of(node!)?.replies.length)).toEqual([1, 2])
  expect([faults.claim(number), faults.claim(number)]).toEqual([true, false])
  expect([one, two].map((node) => faults.of(node!)?.replies.length)).toEqual([0, 1])
})

test.each([
  ["[]", "an object"],
  ["{", "JSON"],
  [`{"links":{"x":{}}}`, "address:port"],
  [`{"links":{"x:1":{"delayMs":"1"}}}`, "delayMs: expected a number"],
  [`{"link":{}}`, "unknown fault: link"],
  [`{"constructor":{}}`, "unknown fault: constructor"],
  [`{"disk":[{"kind":"erase"}]}`, "kind of a disk fault"],
  [`{"replies":[{"error":"x"}]}`, "known errors"],
  [`{"replies":[{"appliedOn":1.5}]}`, "appliedOn: expected a whole number"],
  [`{"replies":[{"rate":5}]}`, "rate: expected a number from 0 to 1"],
  [`{"replies":[{"disconnect":true}]}`, "expected before or after"],
  [`{"replies":[{"disconnect":"before","isApplied":true}]}`, "applies nothing"],
  [`{"clock":{"advancedMs":-1}}`, "advancedMs: expected a number"],
])("a node refuses %s", (text, why) => {
  expect(() => readNodeFaults(text)).toThrow(why)
})

test("the lagging views are sent only if there are any, because older nodes reject the field", () => {
  expect(Object.keys(readNodeFaults("{}"))).toEqual(["links", "disk", "clock", "replies"])
  expect(readNodeFaults('{"laggingViews": ["k.v"]}').laggingViews).toEqual(["k.v"])
})

test.each([
  ["clock node3 +3s", []],
  ["disk-full node3", []],
  ["drop 5% node1-node3", []],
  ["reply --applied --node node3", []],
  ["partition node3", []],
  ["partition node1 node3", []],
  ["partition --one-way node3 node1 node2", []],
  ["partition node1 node2,node3 --one-way", ["partition node1 node2 --one-way"]],
  ["partition node1", ["partition node1"]],
  ["drop 5% node1-node2", ["drop 5% node1-node2"]],
])("a new node3 does not inherit %s from a removed one", async (command, remaining) => {
  const { nodes, faults } = clusterOf(["node1", "node2", "node3"])
  await faults.add(command.split(" "))
  await faults.forgetNode("node3")
  expect(faults.list.map(({ words }) => words)).toEqual(remaining)
  expect(faults.of(nodes[2] as FaultyNode)?.links ?? {}).toEqual({})
})
