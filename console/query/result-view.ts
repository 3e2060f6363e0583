// Runs statements, and shows the latest one's rows, warnings, error and trace.
import type { StatementResponse, TraceResponse } from "../../cli/local/console/query-responses.ts"
import { isSubscription } from "../../cql/language/subscription-text.ts"
import { make } from "../frame/dom.ts"
import type { PanelContext } from "../frame/panel.ts"
import { LiveResult } from "./live-result.ts"
import { makeGrid } from "./result-grid.ts"
import { makeTimeline } from "./trace-timeline.ts"

export interface StatementRequest {
  readonly statement: string
  readonly node: string | undefined
  readonly keyspace: string | undefined
  readonly consistency: string
  readonly isTraced: boolean
}

/** A page of a result. Paging states lead only forwards, so each page links to the one before. */
interface Page {
  readonly request: StatementRequest
  readonly pagingState: string | null
  readonly rowsBefore: number
  readonly previous: Page | null
}

const OUTCOMES = {
  void: "Done",
  schema: "Schema changed",
  keyspace: "Keyspace selected",
  error: "Failed",
  rows: "No rows",
}

export class ResultView {
  readonly element: HTMLElement
  readonly #context: PanelContext
  readonly #status = make("span", { id: "result-status", role: "status" })
  readonly #messages = make("div", { id: "result-messages", role: "alert" })
  readonly #rows = make("div", { class: "result-body", tabindex: 0, role: "group", "aria-label": "Rows" })
  readonly #trace = make("div", { class: "result-body", tabindex: 0, role: "group", "aria-label": "Timeline" })
  readonly #rowsButton = button("Result", () => this.#showTrace(false))
  readonly #traceButton = button("Timeline", () => this.#showTrace(true))
  readonly #switch = make("div", {}, this.#rowsButton, this.#traceButton)
  readonly #previousButton = button("Previous", () => this.#turnTo(this.#previous))
  readonly #nextButton = button("Next", () => this.#turnTo(this.#next))
  readonly #pager = make("div", {}, this.#previousButton, this.#nextButton)
  readonly #stopButton = button("Stop", () => this.#live?.stop())
  readonly #settings: () => Omit<StatementRequest, "statement">
  #live: LiveResult | null = null
  #previous: Page | null = null
  #next: Page | null = null
  /** Increases with each request, so that a late response to an earlier one is ignored. */
  #requests = 0

  constructor(context: PanelContext, settings: () => Omit<StatementRequest, "statement">) {
    this.#settings = settings
    this.#context = context
    const heading = make("div", { class: "heading" }, this.#status, this.#stopButton, this.#pager, this.#switch)
    this.element = make(
      "section",
      { id: "result", "aria-label": "Result" },
      heading,
      this.#messages,
      this.#rows,
      this.#trace,
    )
    this.clear()
  }

  clear(): void {
    this.#requests++
    this.#live?.stop()
    this.#status.textContent = "Ctrl+Enter runs the selection, or all statements. Ctrl+Space completes."
    for (const part of [this.#messages, this.#rows, this.#trace]) part.replaceChildren()
    this.#stopButton.hidden = this.#pager.hidden = this.#switch.hidden = true
    this.#showTrace(false)
  }

  refuse(reason: string): void {
    this.clear()
    this.#messages.append(make("p", { class: "error" }, reason))
  }

  /** Runs the statement at `index` of a script. Resolves with null if it failed, or if the view was cleared meanwhile. */
  run(request: StatementRequest, index: number, count: number): Promise<StatementResponse | null> {
    this.#live?.stop()
    if (index === 0) this.#messages.replaceChildren()
    this.#rows.replaceChildren()
    this.#pager.hidden = true
    const prefix = count === 1 ? "" : `Statement ${index + 1} of ${count}: `
    return this.#load({ request, pagingState: null, rowsBefore: 0, previous: null }, prefix, index === count - 1)
  }

  #turnTo(page: Page | null): void {
    if (page === null) return
    this.#messages.replaceChildren()
    void this.#load(page, "", true)
  }

  async #load(page: Page, prefix: string, isLast: boolean): Promise<StatementResponse | null> {
    const number = ++this.#requests
    this.#status.textContent = `${prefix}Running…`
    this.#trace.replaceChildren()
    const response = await this.#context
      .request<StatementResponse>("POST", "/console/query", { ...page.request, pagingState: page.pagingState })
      .catch((error: Error) => error)
    if (number !== this.#requests) return null
    this.#switch.hidden = response instanceof Error || response.traceId === null
    if (this.#switch.hidden) this.#showTrace(false)
    if (response instanceof Error) {
      this.#status.textContent = prefix + OUTCOMES.error
      this.#messages.prepend(make("p", { class: "error" }, response.message))
      return null
    }
    const { kind, rows, error, warnings, coordinator, elapsedMs, traceId } = response
    const outcome = rows.length === 0 ? OUTCOMES[kind] : rowsText(page, response)
    const details = ` · ${coordinator} · ${page.request.consistency} · ${elapsedMs.toFixed(1)} ms`
    this.#status.replaceChildren(make("b", {}, prefix + outcome), details)
    const isLive = kind === "rows" && isSubscription(page.request.statement)
    if (!isLive) for (const warning of warnings) this.#messages.append(make("p", {}, `${prefix}Warning: ${warning}`))
    // After an error the pager keeps its pages, so that the user can try again.
    if (error !== null) this.#messages.prepend(make("p", { class: "error" }, error))
    else if (isLive) this.#follow(page.request, response)
    else if (kind === "rows") this.#showRows(page, response)
    if (traceId !== null && (isLast || error !== null)) void this.#loadTrace(number, response)
    return error === null ? response : null
  }

  /** A live query follows the toolbar's coordinator and consistency level, so the user can compare them in a fault. */
  #follow(request: StatementRequest, first: StatementResponse): void {
    const elements = { status: this.#status, messages: this.#messages, rows: this.#rows, stopButton: this.#stopButton }
    this.#live = new LiveResult(this.#context, elements)
    void this.#live.follow(first, request, () => ({ ...request, ...this.#settings(), keyspace: request.keyspace }))
  }

  #showRows(page: Page, response: StatementResponse): void {
    const { pagingState, rows } = response
    this.#rows.replaceChildren(makeGrid(response))
    this.#rows.scrollTop = 0
    this.#previous = page.previous
    this.#next =
      pagingState === null ? null : { ...page, pagingState, rowsBefore: page.rowsBefore + rows.length, previous: page }
    // A button that is really disabled would lose the keyboard focus.
    this.#previousButton.ariaDisabled = String(this.#previous === null)
    this.#nextButton.ariaDisabled = String(this.#next === null)
    this.#pager.hidden = this.#previous === null && this.#next === null
  }

  async #loadTrace(number: number, { traceId, coordinator, kind }: StatementResponse): Promise<void> {
    if (kind !== "rows") this.#showTrace(true)
    this.#trace.replaceChildren(make("p", { class: "note" }, "Waiting for the trace…"))
    const content = await this.#context
      .request<TraceResponse>("POST", "/console/trace", { traceId, node: coordinator })
      .then(
        (trace) => makeTimeline(trace, coordinator),
        (error: Error) =>
          make("p", { class: "note" }, `${coordinator} cannot read the trace from system_traces: ${error.message}`),
      )
    if (number === this.#requests) this.#trace.replaceChildren(content)
  }

  #showTrace(isShown: boolean): void {
    this.#rows.hidden = isShown
    this.#trace.hidden = !isShown
    this.#rowsButton.ariaPressed = String(!isShown)
    this.#traceButton.ariaPressed = String(isShown)
  }
}

function button(text: string, click: () => void): HTMLButtonElement {
  return make("button", { class: "small", click }, text)
}

function rowsText({ rowsBefore }: Page, { rows: { length }, pagingState }: StatementResponse): string {
  if (rowsBefore > 0 || pagingState !== null) return `Rows ${rowsBefore + 1}–${rowsBefore + length}`
  return length === 1 ? "1 row" : `${length} rows`
}
