// One row for each node, with its state and the commands for it. A row always has the same buttons in the same places.
import { type Row, keyedList, make, setAttributes, setText } from "../frame/dom.ts"
import type { PanelContext } from "../frame/panel.ts"
import { LEVELS, type Watch, type WatchedNode, colorOf, rangesOf, shortCount } from "../frame/watch.ts"
import { confirmRemoval } from "./confirm-removal.ts"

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
  return make("section", { tabindex: -1 }, make("div", { class: "heading" }, make("h2", {}, "Nodes"), add), list)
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
    if (await confirmRemoval(name, mustStream, admin === location.origin))
      await context.command(`/console/nodes/${name}/remove`, { mustStream })
  })
  remove.classList.add("remove")
  const summary = make("span", { class: "note summary" })
  const damage = make("p", { class: "note error damage", role: "status" })
  const bar = make("i")
  const ownership = make("span", { class: "note" })
  const element = make(
    "div",
    { class: "node", role: "group", "aria-label": name, style: `--node:${colorOf(name)}` },
    make("div", { class: "identity" }, make("b", {}, name), make("code", {}, `${address}:${nativePort}`), summary),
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
      setText(summary, summaryOf(node, watch))
      const [first = "", ...others] = node.figures?.incomplete ?? []
      setText(damage, others.length === 0 ? first : `${first}. nodetool status lists ${others.length} more`)
      setAttributes(element, { "data-state": state })
      setAttributes(summary, { title: summary.textContent })
      setText(power, state === "stopped" ? "Start" : "Kill")
      setText(pause, state === "paused" ? "Resume" : state === "failed" ? "Restart" : "Pause")
      pause.ariaDisabled = String(state === "stopped")
      remove.ariaDisabled = String(watch.nodes.length === 1 || !["running", "stopped"].includes(state))
      for (const button of faults) {
        const isAlone = button.textContent === "Cut off" && watch.nodes.length === 1
        button.ariaDisabled = String(isAlone || ["stopped", "paused", "failed"].includes(state))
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

function summaryOf({ state, figures }: WatchedNode, watch: Watch): string {
  if (figures === null) return state === "running" ? "no response" : state
  const levels = LEVELS.filter((level) => figures.levels.includes(level))
  const down = [...new Set(watch.ring.map(([, owner]) => owner))]
    .toSorted()
    .filter((name) => !figures.up.includes(name))
  const { ailing = [] } = figures
  const pending = [
    figures.hintBytes > 0 ? `${shortCount(figures.hintBytes)} bytes of hints` : "",
    figures.viewUpdates > 0 ? `${shortCount(figures.viewUpdates)} view updates` : "",
  ].filter(Boolean)
  return [
    levels.length < LEVELS.length ? `serves ${levels.join(", ") || "no level for all keys"}` : "",
    down.length > 0 ? `marked ${down.join(", ")} as down` : "sees all nodes as up",
    ailing.length > 0 ? `finds ${ailing.join(", ")} ailing` : "",
    pending.length > 0 ? `has ${pending.join(" and ")} pending` : "",
  ]
    .filter(Boolean)
    .join(" · ")
}
