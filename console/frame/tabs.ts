// The tabs that select a panel. The URL's fragment names the selected one, so links and the Back button work.
import { make, setAttributes } from "./dom.ts"
import type { Panel } from "./panel.ts"

export function mountTabs<Context>(
  list: HTMLElement,
  area: HTMLElement,
  panels: readonly Panel<Context>[],
  context: Context,
): void {
  const mounted = new Set<Panel<Context>>()
  const entries = panels.map((panel) => {
    const [tabId, paneId] = [`tab-${panel.id}`, `panel-${panel.id}`]
    const click = (): void => select(panel)
    const tab = make("button", { id: tabId, role: "tab", "aria-controls": paneId, click }, panel.title)
    const pane = make("div", { id: paneId, class: "panel", role: "tabpanel", "aria-labelledby": tabId, tabindex: -1 })
    list.append(tab)
    area.append(pane)
    return { panel, tab, pane }
  })
  const selected = (): Panel<Context> | undefined => panels.find(({ id }) => `#${id}` === location.hash) ?? panels[0]

  function select(panel: Panel<Context>): void {
    location.hash = panel.id
    show()
  }

  function show(): void {
    document.body.classList.toggle("wide", selected()?.isWide === true)
    for (const { panel, tab, pane } of entries) {
      const isSelected = panel === selected()
      setAttributes(tab, { "aria-selected": String(isSelected), tabindex: isSelected ? 0 : -1 })
      pane.hidden = !isSelected
      if (!(isSelected || panel.isEager) || mounted.has(panel)) continue
      mounted.add(panel)
      panel.mount(pane, context)
    }
  }

  list.addEventListener("keydown", (event) => {
    const index = entries.findIndex(({ tab }) => tab === event.target)
    const next = { ArrowLeft: index - 1, ArrowRight: (index + 1) % entries.length, Home: 0, End: -1 }[event.key]
    const entry = next === undefined || event.altKey || event.metaKey ? undefined : entries.at(next)
    if (entry === undefined) return
    event.preventDefault()
    select(entry.panel)
    entry.tab.focus()
  })
  addEventListener("hashchange", show)
  show()
}
