// The lists of active faults and of events. Both have a fixed size, so nothing moves when they fill.
import { keyedList, make, setAttributes } from "./dom.ts"
import type { PanelContext } from "./panel.ts"
import { type Watch, colorOf } from "./watch.ts"

const MAX_EVENTS = 300

export function makeFaultList({ onWatch, command, fault }: PanelContext): HTMLElement {
  const list = make("ol", { id: "faults", "data-empty": "None. Click a link in the ring to cut it." })
  const healAll = make("button", { id: "heal", class: "small", click: () => fault("heal") }, "Heal all faults")
  const show = keyedList<Watch["faults"][number]>(
    list,
    ({ number, words }) => `${number} ${words}`,
    ({ number, words }) => {
      const click = (): Promise<void> =>
        number === null ? command(`/v1/nodes/${words.split(" ")[1]}/resume`) : fault("heal", String(number))
      const heal = make("button", { class: "small", "aria-label": `Heal ${words}`, click }, "Heal")
      return { element: make("li", {}, make("code", {}, words), heal), update() {} }
    },
  )
  onWatch(({ faults }) => {
    show(faults)
    setAttributes(healAll, { class: faults.length > 0 ? "small good" : "small" })
  })
  const heading = make("div", { class: "heading" }, make("h2", {}, "Active faults"), healAll)
  return make("section", { id: "broken", tabindex: -1 }, heading, list)
}

export function makeEventList({ onWatch }: PanelContext): HTMLElement {
  const list = make("ol", { id: "events", tabindex: 0, "aria-label": "Events", "data-empty": "No events yet." })
  onWatch(({ events }) => {
    for (const { atMs, node, text } of events) {
      const time = make("time", {}, new Date(atMs).toLocaleTimeString("en-GB"))
      const source = node === null ? [] : [make("b", { style: `color:${colorOf(node)}` }, node), " "]
      list.prepend(make("li", {}, time, make("span", {}, ...source, text)))
    }
    while (list.children.length > MAX_EVENTS) list.lastChild?.remove()
  })
  return make("section", { id: "history" }, make("h2", {}, "Events"), list)
}
