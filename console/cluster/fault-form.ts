// Injects the faults that are not about one node: common ones by button, and any other in the syntax of the command.
import type { SchemaResponse } from "../../cli/local/console/query-responses.ts"
import { keyedList, make, makeForm } from "../frame/dom.ts"
import type { PanelContext } from "../frame/panel.ts"
import { severalDataCenters } from "../frame/watch.ts"
import { bestConnected } from "../query/schema-source.ts"
import { exists, subjectOf } from "./fault-subject.ts"

const PRESETS = {
  "Delay 50 ms": "delay 50ms±20ms",
  "Lose 5%": "drop 5%",
  "Limit to 2 Mbit/s": "bandwidth 2Mbit",
  "Views lag": "view-lag",
  "An hour passes": "clock advance 1h",
  "One write times out": "reply --statement insert --error WriteTimeout --once",
}
const EXAMPLES = [
  "partition node1 node2,node3",
  "partition node1 node2 --one-way",
  "delay 50ms±20ms node1-node2",
  "drop 5%",
  "bandwidth 2Mbit node1-node2",
  "clock node2 +3s",
  "disk-slow node2 100ms",
  "disk-error node2",
  "view-lag ks.v",
  "corrupt node2 ks.t",
  "lose node2 ks.t",
  "reply --table ks.t --error WriteTimeout --once",
]

export function makeFaultForm({ fault, onWatch, refuse, request }: PanelContext): HTMLElement {
  let node: string | undefined
  const examples = make("datalist", { id: "fault-examples" })
  const showExamples = keyedList<string>(
    examples,
    (text) => text,
    (text) => ({ element: make("option", {}, text), update: () => undefined }),
  )
  onWatch((watch) => {
    node = bestConnected(watch.nodes)
    const [one, other] = severalDataCenters(watch)
    const between = other === undefined ? [] : [`partition ${one} ${other}`, `delay 80ms ${one}-${other}`]
    showExamples([...between, ...EXAMPLES])
  })

  async function inject(text: string): Promise<void> {
    const args = (text.match(/"[^"]*"|\S+/g) ?? []).map((arg) => arg.replace(/^"(.*)"$/, "$1"))
    const subject = subjectOf(args)
    if (subject === null) return fault(...args)
    // The schema may need a login, but a fault does not.
    const schema = await request<SchemaResponse>("POST", "/console/schema", { node }).catch(() => null)
    if (schema === null || exists(subject, schema)) return fault(...args)
    refuse(`there is no ${subject.kind} ${subject.name}`)
  }

  const input = make("input", {
    id: "say",
    list: "fault-examples",
    required: true,
    autocomplete: "off",
    spellcheck: "false",
    placeholder: "delay 50ms±20ms node1-node2",
    "aria-label": "A fault, in the syntax of `belvedere fault`",
  })
  const presets = Object.entries(PRESETS).map(([name, text]) =>
    make("button", { title: text, click: () => inject(text) }, name),
  )
  return make(
    "section",
    {},
    make("h2", {}, "Inject a fault"),
    makeForm({ class: "inline" }, () => inject(input.value), input, make("button", {}, "Inject")),
    examples,
    make("div", { class: "presets" }, ...presets),
  )
}
