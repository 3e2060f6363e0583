import { stripVTControlCharacters } from "node:util"
import { expect, test } from "vitest"
import { type ClusterWatch, type WatchedNode, levelsOf } from "./cluster-watch.ts"
import { watchText } from "./watch-command.ts"

function node(name: string, up: readonly string[], requests: number): WatchedNode {
  return {
    name,
    address: "127.0.0.1",
    nativePort: 9042,
    dataCenter: "datacenter1",
    admin: "",
    state: "running",
    figures: {
      stoppedBy: null,
      requests,
      clients: 1,
      viewUpdates: 7,
      hintBytes: 25_000,
      up,
      sent: {},
      levels: levelsOf(3, up.length),
    },
  }
}

test("available consistency levels assume the worst case: keys with replicas on the unreachable nodes", () => {
  expect([3, 2, 1, 0].map((up) => levelsOf(3, up).join())).toEqual(["ALL,QUORUM,ONE", "QUORUM,ONE", "ONE", ""])
  expect([5, 4, 3, 2].map((up) => levelsOf(5, up).join())).toEqual(["ALL,QUORUM,ONE", "QUORUM,ONE", "ONE", ""])
  expect([levelsOf(1, 1), levelsOf(2, 1)]).toEqual([["ALL", "QUORUM", "ONE"], ["ONE"]])
})

test("renders the cluster for the terminal", () => {
  const before: ClusterWatch = {
    atMs: 0,
    nodes: [node("node1", ["node1"], 100), node("node2", ["node2"], 0)],
    links: [],
    ring: [],
    faults: [],
    events: [],
  }
  const watch: ClusterWatch = {
    ...before,
    atMs: 2000,
    nodes: [
      node("node1", ["node1", "node2"], 300),
      node("node2", ["node2", "node3"], 0),
      { ...node("node3", [], 0), state: "paused", figures: null },
    ],
    links: [
      { from: "node1", to: "node3", isCut: true, delayMs: 0, dropShare: 0 },
      { from: "node2", to: "node3", isCut: false, delayMs: 50, dropShare: 0.05 },
    ],
    faults: [
      { number: 1, words: "partition node1 node3" },
      { number: null, words: "pause node3" },
    ],
  }
  const text = stripVTControlCharacters(
    watchText(watch, before, [{ number: 1, atMs: 0, node: "node1", text: "marks node3 as down" }]),
  ).replace(/\d\d:\d\d:\d\d/, "TIME")
  expect(text.split("\n")).toEqual([
    "                serves          requests/s  hints  view updates  reaches",
    "node1  running  ONE QUORUM ---  100         25 kB  7             node2 ✕node3",
    "node2  running  ONE QUORUM ---  0           25 kB  7             ?node1 node3(50ms-5%)",
    "node3  paused",
    "",
    "1  partition node1 node3",
    "-  pause node3",
    "",
    "TIME  node1 marks node3 as down",
    "",
  ])
})
