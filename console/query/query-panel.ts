// The panel that runs CQL. A script runs statement by statement, and stops at the first error.
import { StatementSplitter } from "../../cql/language/split-statements.ts"
import { isSubscription } from "../../cql/language/subscription-text.ts"
import { make } from "../frame/dom.ts"
import type { PanelContext } from "../frame/panel.ts"
import type { Names } from "./completion.ts"
import { makeEditor } from "./editor.ts"
import { ResultView } from "./result-view.ts"
import { SchemaSource } from "./schema-source.ts"
import { makeSchemaTree } from "./schema-tree.ts"
import { makeToolbar } from "./toolbar.ts"

export function mount(element: HTMLElement, context: PanelContext): void {
  const runButton = make("button", { class: "primary", title: "Ctrl+Enter" }, "Run")
  // A statement can finish before the second click of a double click, or before a held key repeats.
  runButton.addEventListener("click", ({ detail }) => void (detail > 1 || run()))
  element.addEventListener(
    "keydown",
    (event) => {
      if (!event.repeat || event.key !== "Enter") return
      if (!event.ctrlKey && !event.metaKey && event.target !== runButton) return
      event.preventDefault()
      event.stopPropagation()
    },
    { capture: true },
  )
  const toolbar = makeToolbar(context, runButton)
  const result = new ResultView(context, toolbar.settings)
  const names = (): Names => ({ keyspaces: schema.keyspaces, current: toolbar.settings().keyspace ?? "" })
  const editor = makeEditor(context.styleNonce, names, () => void run())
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

  async function run(): Promise<void> {
    if (runButton.ariaDisabled === "true") return
    const script = statementsOf(editor.script())
    if (script === null) return result.refuse("Nothing was run: a string, name, comment or batch is not closed.")
    if (script.slice(0, -1).some(isSubscription))
      return result.refuse("Nothing was run: SUBSCRIBE never ends, so it must be the last statement.")
    let settings = toolbar.settings()
    let hasChangedSchema = false
    runButton.ariaDisabled = "true"
    for (const [index, statement] of script.entries()) {
      const response = await result.run({ ...settings, statement }, index, script.length)
      if (response === null) break
      hasChangedSchema ||= response.kind === "schema"
      if (response.keyspace === null) continue
      settings = { ...settings, keyspace: response.keyspace }
      toolbar.showKeyspaces(schema.keyspaces, response.keyspace)
    }
    runButton.ariaDisabled = "false"
    if (hasChangedSchema) await schema.refresh()
  }

  context.onLogin(() => result.clear())
  element.append(make("section", { id: "statements" }, editor.element, toolbar.element), result.element, tree.element)
}

/** Returns null if the last statement lacks more than its semicolon. An open comment could hide part of a WHERE clause. */
function statementsOf(script: string): string[] | null {
  const splitter = new StatementSplitter()
  const statements = script.split("\n").flatMap((line, index) => splitter.add(line, index + 1))
  if (splitter.isUnterminated) return null
  return (splitter.isEmpty ? statements : [...statements, splitter.rest]).map(({ text }) => text)
}
