// The panel that runs CQL. A script runs statement by statement, and stops at the first error.
import { StatementSplitter } from "../../cql/language/split-statements.ts"
import { isSubscription } from "../../cql/language/subscription-text.ts"
import { make } from "../frame/dom.ts"
import type { CqlContext } from "../frame/panel.ts"
import type { Names } from "./completion.ts"
import { Draft } from "./draft.ts"
import { makeEditor } from "./editor.ts"
import { ResultView } from "./result-view.ts"
import { SavedQueries } from "./saved-queries.ts"
import { SchemaSource } from "./schema-source.ts"
import { makeSchemaTree } from "./schema-tree.ts"
import { makeToolbar } from "./toolbar.ts"
import { NOT_ONE_QUERY, type Step, makeViewSteps } from "./view-steps.ts"

export function mount(element: HTMLElement, context: CqlContext): void {
  const runButton = makeRunButton(element, () => void run())
  const toolbar = makeToolbar(context, runButton)
  const steps = makeViewSteps((step) => void run(step))
  const result = new ResultView(context, toolbar.settings)
  const names = (): Names => ({ keyspaces: schema.keyspaces, current: toolbar.settings().keyspace ?? "" })
  const draft = new Draft()
  const keepDraft = (): void => draft.keep({ text: editor.text(), keyspace: names().current })
  const { styleNonce } = context
  const editor = makeEditor({ text: draft.initial.text, styleNonce, names, run: () => void run(), onChange: keepDraft })
  toolbar.showKeyspaces([], draft.initial.keyspace)
  toolbar.element.addEventListener("change", keepDraft)
  const saved = new SavedQueries({
    current: () => ({ text: editor.script(), keyspace: names().current }),
    open({ text, keyspace }) {
      toolbar.showKeyspaces(schema.keyspaces, keyspace)
      editor.append(text)
    },
  })
  const tree = makeSchemaTree({
    insert: editor.insert,
    run(statement) {
      editor.append(statement)
      void run()
    },
  })
  const schema = new SchemaSource(element, context, () => {
    tree.update(schema)
    toolbar.showKeyspaces(schema.keyspaces)
  })

  async function run(step?: Step): Promise<void> {
    if (runButton.ariaDisabled === "true") return
    const written = statementsOf(editor.script())
    if (written === null) return result.refuse("Nothing was run: a string, name, comment or batch is not closed.")
    const keyspaces = schema.keyspaces.map(({ name }) => name)
    const only = step && (written.length === 1 ? step(written[0] as string, keyspaces) : new Error(NOT_ONE_QUERY))
    if (only instanceof Error) return result.refuse(only.message)
    const script = only === undefined ? written : [only]
    if (script.slice(0, -1).some(isSubscription))
      return result.refuse("Nothing was run: SUBSCRIBE never ends, so it must be the last statement.")
    let settings = toolbar.settings()
    let hasChangedSchema = false
    runButton.ariaDisabled = "true"
    for (const [index, statement] of script.entries()) {
      const response = await result.run({ ...settings, statement }, index, script.length)
      if (response === null) break
      if (only?.startsWith("EXPLAIN ")) result.showCost(response)
      hasChangedSchema ||= response.kind === "schema"
      if (response.keyspace === null) continue
      settings = { ...settings, keyspace: response.keyspace }
      toolbar.showKeyspaces(schema.keyspaces, response.keyspace)
      keepDraft()
    }
    runButton.ariaDisabled = "false"
    if (hasChangedSchema) await schema.refresh()
  }

  context.onLogin(() => result.clear())
  cancelOnEscape(element, result)
  element.append(
    make("section", { id: "statements" }, editor.element, toolbar.element, steps, draft.note),
    result.element,
    make("div", { id: "query-sidebar" }, saved.element, tree.element),
  )
}

function cancelOnEscape(element: HTMLElement, result: ResultView): void {
  element.addEventListener(
    "keydown",
    // Escape first closes the list of completions.
    ({ key }) => key === "Escape" && element.querySelector(".cm-tooltip-autocomplete") === null && result.cancel(),
    { capture: true },
  )
}

/** Ignores the second click of a double click and a held key, because a statement can finish before either. */
function makeRunButton(panel: HTMLElement, run: () => void): HTMLElement {
  const button = make("button", { class: "primary", title: "Ctrl+Enter" }, "Run")
  button.addEventListener("click", ({ detail }) => detail > 1 || run())
  panel.addEventListener(
    "keydown",
    (event) => {
      if (!event.repeat || event.key !== "Enter") return
      if (!event.ctrlKey && !event.metaKey && event.target !== button) return
      event.preventDefault()
      event.stopPropagation()
    },
    { capture: true },
  )
  return button
}

/** Returns null if the last statement lacks more than its semicolon. An open comment could hide part of a WHERE clause. */
function statementsOf(script: string): string[] | null {
  const splitter = new StatementSplitter()
  const statements = script.split("\n").flatMap((line, index) => splitter.add(line, index + 1))
  if (splitter.isUnterminated) return null
  return (splitter.isEmpty ? statements : [...statements, splitter.rest]).map(({ text }) => text)
}
