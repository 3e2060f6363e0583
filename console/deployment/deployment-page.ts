// The page of `belvedere node --console`. It shares the Query and Views panels with a local cluster, and has no faults.
import type { NodeResponse } from "../../cli/console/health-types.ts"
import { make, setText } from "../frame/dom.ts"
import { Login } from "../frame/login.ts"
import type { Coordinators, CqlContext, Panel } from "../frame/panel.ts"
import { mountTabs } from "../frame/tabs.ts"
import { mount as mountQuery } from "../query/query-panel.ts"
import { isLoginError } from "../query/schema-source.ts"
import { mount as mountViews } from "../views/views-panel.ts"
import { mount as mountHealth } from "./health-panel.ts"
import { NodeSession } from "./node-session.ts"

const PANELS: readonly Panel<CqlContext>[] = [
  { id: "health", title: "Health", mount: mountHealth, isWide: true },
  { id: "query", title: "Query", mount: mountQuery, isWide: true },
  { id: "views", title: "Views", mount: mountViews, isWide: true },
]
const POLL_MS = 3000
const POLL_TIMEOUT_MS = 10_000

export function mountDeploymentPage(styleNonce: string): void {
  const session = new NodeSession()
  const login = new Login(session)
  const watchers: Parameters<CqlContext["onWatch"]>[0][] = []
  const tabs = make("div", { role: "tablist", "aria-label": "Panels" })
  const state = make("span", { id: "state", class: "note" }, "connecting")
  const panels = make("main", { hidden: true })
  let nodes: Coordinators = []
  let polls = 0
  let timer: number | undefined

  /** A hidden page sends nothing, so its session expires. */
  async function poll(): Promise<void> {
    const number = ++polls
    clearTimeout(timer)
    if (document.hidden || login.isMissing) return
    await login.check()
    const result = await session
      .request<NodeResponse>("POST", "/console/node", {}, AbortSignal.timeout(POLL_TIMEOUT_MS))
      .catch((error: Error) => error)
    if (number !== polls) return
    if (result instanceof Error && isLoginError(result)) return login.expire(result.message)
    timer = setTimeout(poll, POLL_MS)
    state.className = result instanceof Error ? "note error" : "note"
    setText(state, result instanceof Error ? result.message : `${result.clusterName} · through ${result.name}`)
    if (!(result instanceof Error)) nodes = [{ name: result.name, state: "running", figures: null }]
    panels.hidden = false
    for (const watcher of watchers) watcher({ nodes })
  }

  login.listen(() => {
    panels.hidden = true
    setText(state, "")
    for (const dialog of document.querySelectorAll("dialog")) dialog.close()
    void poll()
  })
  const summary = make("div", { id: "summary" }, state)
  document.body.append(
    make("header", {}, make("h1", {}, "Belvedere"), tabs, summary, login.button),
    panels,
    login.dialog,
  )
  mountTabs(tabs, panels, PANELS, {
    request: (...request) => session.request(...request),
    onWatch: (callback) => void watchers.push(callback),
    onLogin: (callback) => login.listen(callback),
    styleNonce,
  })
  addEventListener("hashchange", poll)
  document.addEventListener("visibilitychange", poll)
  addEventListener("pagehide", () => session.setLogin(null))
  void poll()
}
