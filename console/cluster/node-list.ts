// One row for each node, with its state and the commands for it. A row always has the same buttons in the same places.
import { type Row, keyedList, make, setAttributes, setText } from "../frame/dom.ts"
import type { PanelContext } from "../frame/panel.ts"
import { type Watch, type WatchedNode, colorOf, rangesOf, severalDataCenters } from "../frame/watch.ts"
import { confirmRemoval, refuseRemoval } from "./confirm-removal.ts"
import { conditionOf, summaryOf } from "./node-summary.ts"

interface Entry {
  readonly node: WatchedNode
  readonly watch: Watch
}

/** The buttons that inject a fault into a node, with the arguments of `belvedere fault` apart from the node's name. */
const FAULTS: Readonly<Record<string, readonly [string, ...string[]]>> = {
  "Cut off": ["partition"],
  "Clock +3s": ["clock", "+3s"],
  "Disk full": ["disk-full"],
  "Disk slow": ["disk-slow"],
  "Disk broken": ["disk-error"],
}

export function makeNodeList(context: PanelContext): HTMLElement {
  const list = make("div", { id: "nodes" })
  const show = keyedList<Entry>(
    list,
    ({ node }) => node.name,
    ({ node }) => makeRow(node, context),
  )
  context.onWatch((watch) => show(watch.nodes.map((node) => ({ node, watch }))))
  const add = makeButton("Add node", async () => {
    add.ariaDisabled = "true"
    await context.command("/console/nodes")
    add.ariaDisabled = "false"
  })
  return make(
    "section",
    { tabindex: -1 },
    make("div", { class: "heading" }, make("h2", {}, "Nodes"), add),
    makeOutageNote(context),
    list,
  )
}

/** The nodes forward the page's requests, so only a terminal can start the first one. */
function makeOutageNote({ onWatch }: PanelContext): HTMLElement {
  const [start, resume] = [make("code"), make("code")]
  const note = make(
    "div",
    { id: "outage", role: "status", hidden: true },
    make("p", { class: "error" }, "This page needs one running node. It continues as soon as a node responds."),
    make("p", {}, "To start stopped nodes, run ", start),
    make("p", {}, "To resume paused nodes and end all faults, run ", resume),
  )
  onWatch(({ nodes, commands }) => {
    note.hidden = nodes.some(({ state }) => state !== "unknown")
    setText(start, commands.start)
    setText(resume, commands.resume)
  })
  return note
}

function makeRow({ name, address, nativePort, admin }: WatchedNode, context: PanelContext): Row<Entry> {
  // The label of a button is its verb. Restarting a failed node is also `start`.
  const sendVerb = (label: string): Promise<void> =>
    context.command(`/v1/nodes/${name}/${label === "Restart" ? "start" : label.toLowerCase()}`)
  const power = makeButton("Kill", sendVerb)
  const pause = makeButton("Pause", sendVerb)
  const faults = Object.entries(FAULTS).map(([label, [kind, ...args]]) =>
    makeButton(label, () => context.fault(kind, name, ...args)),
  )
  const remove = makeButton("Remove", async () => {
    const mustStream = element.dataset["state"] !== "stopped"
    // If the check fails, as it does without a login, the removal reports the same error.
    const { obstacle } = await context
      .request<{ obstacle: string | null }>("POST", `/console/nodes/${name}/check-removal`)
      .catch(() => ({ obstacle: null }))
    if (obstacle !== null) refuseRemoval(name, obstacle)
    else if (await confirmRemoval(name, mustStream, admin === location.origin))
      await context.command(`/console/nodes/${name}/remove`, { mustStream })
  })
  remove.classList.add("remove")
  const dataCenter = make("span", { class: "note" })
  const condition = make("span", { class: "note error condition" })
  const summary = make("span", { class: "note summary" })
  const damage = make("p", { class: "note error damage", role: "status" })
  const bar = make("i")
  const ownership = make("span", { class: "note" })
  const element = make(
    "div",
    { class: "node", role: "group", "aria-label": name, style: `--node:${colorOf(name)}` },
    make(
      "div",
      { class: "identity" },
      make("b", {}, name),
      make("code", {}, `${address}:${nativePort}`),
      dataCenter,
      condition,
      summary,
    ),
    make("div", { class: "ownership" }, ownership, make("span", { class: "bar" }, bar)),
    make("div", { class: "buttons" }, power, pause, ...faults, remove),
    damage,
  )
  return {
    element,
    update({ node, watch }) {
      const { state } = node
      const ranges = rangesOf(watch.ring).filter(({ owner }) => owner === name)
      const percent = 100 * ranges.reduce((sum, { from, to }) => sum + to - from, 0)
      bar.style.width = `${percent}%`
      setText(ownership, `${ranges.length} ranges · ${percent.toFixed(1)}%`)
      setText(dataCenter, node.dataCenter)
      dataCenter.hidden = severalDataCenters(watch).length === 0
      setText(condition, conditionOf(node, watch))
      setText(summary, summaryOf(node, watch))
      const [first = "", ...others] = node.figures?.incomplete ?? []
      setText(damage, others.length === 0 ? first : `${first}. nodetool status lists ${others.length} more`)
      setAttributes(element, { "data-state": state })
      for (const part of [condition, summary]) setAttributes(part, { title: part.textContent })
      setText(power, state === "stopped" ? "Start" : "Kill")
      setText(pause, state === "paused" ? "Resume" : state === "failed" ? "Restart" : "Pause")
      power.ariaDisabled = String(state === "unknown")
      pause.ariaDisabled = String(["stopped", "unknown"].includes(state))
      remove.ariaDisabled = String(watch.nodes.length === 1 || !["running", "stopped"].includes(state))
      for (const button of faults) {
        const isAlone = button.textContent === "Cut off" && watch.nodes.length === 1
        button.ariaDisabled = String(isAlone || ["stopped", "paused", "failed", "unknown"].includes(state))
      }
    },
  }
}

/** The button is disabled through aria-disabled, which keeps the keyboard focus on it. */
function makeButton(label: string, action: (label: string) => unknown): HTMLButtonElement {
  const click = (): unknown => button.ariaDisabled !== "true" && action(button.textContent)
  const button: HTMLButtonElement = make("button", { class: "small", click }, label)
  return button
}
