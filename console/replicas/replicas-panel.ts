// The panel that shows what each replica holds for a key. It reads again after every poll of the cluster.
import type { ReplicasResponse } from "../../cli/local/console/query-responses.ts"
import { make, setText } from "../frame/dom.ts"
import type { PanelContext } from "../frame/panel.ts"
import { isLoginError } from "../query/schema-source.ts"
import { type Lookup, makeKeyForm } from "./key-form.ts"
import { isDifferent, makeReplicaTable } from "./replica-table.ts"

type Outcome = ReplicasResponse | Error | null

const NOTHING: ReplicasResponse = { nodes: [], groups: [], notes: [], skippedViews: [] }
const INTRODUCTION =
  "Choose a key, cut a link on the ring, and write to the key in the Query panel. Looking here repairs nothing."

export function mount(element: HTMLElement, context: PanelContext): void {
  const verdict = make("span", { id: "replica-verdict", role: "status" })
  const notes = make("p", { id: "replica-notes", class: "note" })
  const filter = make("input", { type: "checkbox", change: () => show(outcome) })
  const table = makeReplicaTable()
  let lookup: Lookup | null = null
  let pending: Lookup | null = null
  let outcome: Outcome = null
  let shownMarks = "[]"

  function show(next: Outcome): void {
    outcome = next
    const { nodes, groups, notes: texts } = next === null || next instanceof Error ? NOTHING : next
    const [tone, text] = verdictOf(next, lookup !== null)
    verdict.dataset["tone"] = tone
    setText(verdict, text)
    setText(notes, texts.join(" "))
    const different = groups.map((group) => ({ ...group, lines: group.lines.filter(isDifferent) }))
    table.update({ nodes, groups: filter.checked ? different.filter(({ lines }) => lines.length > 0) : groups })
    const marks = groups
      .filter(({ isStage }) => !isStage)
      .map(({ table: name, key, place, replicas, isView }) => ({
        label: `${name}  ${key}`,
        place,
        replicas,
        isSelected: !isView,
      }))
    if (JSON.stringify(marks) !== shownMarks) context.markKeys(marks)
    shownMarks = JSON.stringify(marks)
  }

  async function refresh(): Promise<void> {
    if (lookup === null || pending === lookup || element.hidden || isLoginError(outcome)) return
    const asked = (pending = lookup)
    const result = await context
      .request<ReplicasResponse>("POST", "/console/replicas", asked)
      .catch((error: Error) => error)
    if (asked !== lookup) return
    pending = null
    show(result)
  }

  function start(next: Lookup | Error | null): void {
    // A new object, so that a response that is still on its way is ignored.
    lookup = next === null || next instanceof Error ? null : { ...next }
    show(next instanceof Error ? next : null)
    void refresh()
  }

  const heading = make(
    "div",
    { class: "heading" },
    verdict,
    make("label", { class: "checked note" }, filter, "Only differences"),
  )
  const scroller = make(
    "div",
    { class: "result-body", tabindex: 0, role: "group", "aria-label": "Stored data" },
    table.element,
  )
  element.append(
    makeKeyForm(element, context, start),
    make("section", { id: "replica-data" }, heading, notes, scroller),
  )
  show(null)
  context.onWatch(() => void refresh())
  context.onLogin(() => start(lookup))
  addEventListener("hashchange", () => void refresh())
}

function verdictOf(outcome: Outcome, hasKey: boolean): [tone: "plain" | "good" | "warn" | "bad", text: string] {
  if (outcome === null) return ["plain", hasKey ? "Reading…" : INTRODUCTION]
  if (outcome instanceof Error) return ["bad", outcome.message]
  const { nodes, groups, skippedViews } = outcome
  const lines = groups.flatMap((group) => group.lines)
  const stale = nodes.filter(({ name }) => lines.some(({ values }) => values[name]?.isStale)).map(({ name }) => name)
  const isLagging = groups.every((group) => group.isView || !group.lines.some(isDifferent))
  if (stale.length > 0 && isLagging) return ["warn", `A view is behind on ${stale.join(", ")}`]
  if (stale.length > 0)
    return ["warn", `Replicas differ: ${stale.join(", ")} ${stale.length === 1 ? "is" : "are"} behind`]
  const unread = nodes.filter(
    ({ name, problem }) =>
      problem !== null ||
      groups.some((group) => group.replicas.includes(name) && group.lines.some(({ values }) => !(name in values))),
  )
  if (unread.length === nodes.length) return ["bad", "No replica responds"]
  if (unread.length > 0)
    return ["warn", `${unread.map(({ name }) => name).join(", ")} cannot be read; the other replicas agree`]
  if (lines.length === 0) return ["plain", "No replica holds anything for this key"]
  if (skippedViews.length > 0) return ["plain", "The replicas agree, but some views were not compared"]
  return ["good", "All replicas agree"]
}
