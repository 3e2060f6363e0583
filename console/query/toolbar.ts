// The controls that decide where and how statements run.
import type { SchemaKeyspace } from "../../cli/local/console/query-responses.ts"
import { make } from "../frame/dom.ts"
import type { CqlContext } from "../frame/panel.ts"
import { makeChoice } from "./choice.ts"
import type { StatementRequest } from "./result-page.ts"

export interface Toolbar {
  readonly element: HTMLElement
  settings(): Omit<StatementRequest, "statement">
  /** `selected` is always listed, because USE may name a keyspace that is newer than `keyspaces`. */
  showKeyspaces(keyspaces: readonly SchemaKeyspace[], selected?: string): void
}

const LEVELS = "ONE QUORUM ALL ANY TWO THREE LOCAL_ONE LOCAL_QUORUM EACH_QUORUM SERIAL LOCAL_SERIAL".split(" ")

export function makeToolbar({ onWatch }: CqlContext, runButton: HTMLElement): Toolbar {
  const coordinator = makeChoice("Coordinator")
  const consistency = makeChoice("Consistency")
  const keyspace = makeChoice("Keyspace")
  const tracing = make("input", { type: "checkbox" })
  consistency.setOptions(LEVELS.map((level) => [level, level]))
  onWatch(({ nodes }) =>
    coordinator.setOptions(nodes.map(({ name, state }) => [name, state === "running" ? name : `${name} (${state})`])),
  )
  const choices = [coordinator, consistency, keyspace].map(({ element }) => element)
  const traceLabel = make("label", { class: "checked" }, tracing, "Trace")
  return {
    element: make("div", { class: "control-row" }, ...choices, traceLabel, runButton),
    settings: () => ({
      node: coordinator.select.value || undefined,
      keyspace: keyspace.select.value || undefined,
      consistency: consistency.select.value,
      isTraced: tracing.checked,
    }),
    showKeyspaces(keyspaces, selected = keyspace.select.value) {
      const names = new Set(["", ...keyspaces.map(({ name }) => name), selected])
      keyspace.setOptions([...names].map((name) => [name, name || "(none)"]))
      if (keyspace.select.value !== selected) keyspace.select.value = selected
    },
  }
}
