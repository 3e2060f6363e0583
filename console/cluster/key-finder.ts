// Finds the replicas of a partition and of its view rows, and marks them on the ring.
import { make, makeForm } from "../frame/dom.ts"
import type { PanelContext } from "../frame/panel.ts"

interface FoundKey {
  readonly table: string
  readonly key: string
  readonly place: number
  readonly replicas: readonly string[]
}

export function makeKeyFinder({ request, markKeys, onLogin }: PanelContext): HTMLElement {
  const table = make("input", { id: "table", value: "atlas.cities", "aria-label": "Table", spellcheck: "false" })
  const keyLabel = "Partition key, with colons between its columns"
  const key = make("input", { id: "key", value: "3413829", "aria-label": keyLabel, spellcheck: "false" })
  const results = make("div", { id: "copies", "aria-live": "polite" })
  /** Increases with each search, login and logout, so that a late response is ignored. */
  let requests = 0

  function select(copies: readonly FoundKey[], selected: number): void {
    for (const [index, button] of [...results.children].entries()) button.ariaPressed = String(index === selected)
    markKeys(copies.map((copy, index) => ({ ...copy, label: labelOf(copy), isSelected: index === selected })))
  }

  async function find(): Promise<void> {
    const number = ++requests
    try {
      const query = { table: table.value.trim(), key: key.value.trim() }
      const { copies } = await request<{ copies: FoundKey[] }>("POST", "/console/copies", query)
      if (number !== requests) return
      const buttons = copies.map((copy, index) =>
        make(
          "button",
          { click: () => select(copies, index) },
          make("code", {}, labelOf(copy)),
          make("span", { class: "note" }, `on ${copy.replicas.join(", ")}`),
        ),
      )
      results.replaceChildren(...buttons)
      select(copies, 0)
    } catch (error) {
      if (number !== requests) return
      results.replaceChildren(make("p", { class: "error" }, (error as Error).message))
      markKeys([])
    }
  }

  onLogin(() => {
    requests++
    results.replaceChildren()
    markKeys([])
  })
  const form = makeForm({ class: "inline" }, find, table, key, make("button", {}, "Find"))
  return make("section", {}, make("h2", {}, "Where is a key?"), form, results)
}

function labelOf({ table, key }: FoundKey): string {
  return `${table}  ${key}`
}
