// The table with one column for each replica. It is updated in place, so scrolling and selected text survive a poll.
import type {
  ComparedGroup,
  ComparedLine,
  HeldValue,
  ReplicasResponse,
} from "../../cli/local/console/query-responses.ts"
import { type Row, keyedList, make, setAttributes, setText } from "../frame/dom.ts"
import { colorOf } from "../frame/watch.ts"

type Nodes = ReplicasResponse["nodes"]

/** A group's heading if `line` is null. */
interface Item {
  readonly nodes: Nodes
  readonly group: ComparedGroup
  readonly line: ComparedLine | null
}

export function isDifferent({ values }: ComparedLine): boolean {
  return Object.values(values).some(({ isStale }) => isStale)
}

export function makeReplicaTable(): Row<Pick<ReplicasResponse, "nodes" | "groups">> {
  const [head, body] = [make("tr"), make("tbody")]
  const showHead = keyedList<Nodes[number]>(
    head,
    ({ name }) => name,
    ({ name }) => {
      const state = make("span", { class: "error" })
      const element =
        name === ""
          ? make("th", { "aria-label": "Column" })
          : make("th", { scope: "col", style: `color: ${colorOf(name)}` }, name, state)
      return { element, update: ({ problem }) => setText(state, problem === null ? "" : ` ${problem}`) }
    },
  )
  const showBody = keyedList<Item>(
    body,
    ({ nodes, group, line }) =>
      JSON.stringify([nodes.map(({ name }) => name), group.id, group.table, group.key, line?.id, line?.label]),
    (item) => (item.line === null ? makeHeading(item) : makeLine(item.nodes, item.line)),
  )
  return {
    element: make("table", { class: "data-grid" }, make("thead", {}, head), body),
    update({ nodes, groups }) {
      showHead(nodes.length === 0 ? [] : [{ name: "", problem: null }, ...nodes])
      showBody(groups.flatMap((group) => [null, ...group.lines].map((line) => ({ nodes, group, line }))))
    },
  }
}

function makeHeading({ nodes, group: { table, isView, isStage, key } }: Item): Row<Item> {
  const parts = [
    make("span", { class: "note" }, isStage ? "Stage of " : isView ? "View " : "Table "),
    make("b", {}, table),
    " ",
    make("code", {}, key),
  ]
  return {
    element: make("tr", { class: "replica-group" }, make("th", { colspan: nodes.length + 1 }, ...parts)),
    update: () => undefined,
  }
}

function makeLine(nodes: Nodes, { label }: ComparedLine): Row<Item> {
  const cells = nodes.map(({ name }) => {
    const [badge, text, detail] = [make("mark"), make("div"), make("small")]
    return { name, badge, text, detail, cell: make("td", {}, badge, text, detail) }
  })
  return {
    element: make("tr", {}, make("th", { scope: "row" }, label), ...cells.map(({ cell }) => cell)),
    update({ group, line }) {
      const differs = line !== null && isDifferent(line)
      for (const { name, badge, text, detail, cell } of cells) {
        const value = line?.values[name]
        const state = value === undefined || !differs ? "" : value.isStale ? "stale" : "latest"
        setAttributes(cell, { "data-kind": value?.kind ?? "absent", "data-state": state })
        setText(badge, state)
        setText(text, value?.text ?? (group.replicas.includes(name) ? "unknown" : "not a replica"))
        setText(detail, value === undefined ? "" : detailOf(value))
        detail.title = value?.timestamp === undefined ? "" : `Write time ${value.timestamp}`
      }
    },
  }
}

function detailOf({ timestamp, ttlSeconds }: HeldValue): string {
  return (
    (timestamp === undefined ? "" : timeText(timestamp)) + (ttlSeconds === undefined ? "" : ` · TTL ${ttlSeconds} s`)
  )
}

/** Formats microseconds as local time. A client may choose timestamps that are not times, and those stay numbers. */
function timeText(micros: string): string {
  if (!/^\d{16}$/.test(micros)) return `timestamp ${micros}`
  const date = new Date(Number(micros.slice(0, -3)))
  const local = new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString()
  const day = date.toDateString() === new Date().toDateString() ? "" : `${local.slice(0, 10)} `
  return `${day}${local.slice(11, 19)}.${micros.slice(-6)}`
}
