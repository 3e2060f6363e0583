// Follows a live query: keeps a copy of its result, and shows the copy after each page. A page is an ordinary request
// whose paging state describes the copy, so it can be repeated after an error, and sent to any coordinator.
import type { StatementResponse } from "../../cli/local/console/query-responses.ts"
import { maxPageWaitMs, selectedPart } from "../../cql/language/subscription-text.ts"
import { ResponseError } from "../frame/connection.ts"
import { make, setText } from "../frame/dom.ts"
import type { CqlContext } from "../frame/panel.ts"
import { makeGrid } from "./result-grid.ts"

/** The parts of the result view that a live query takes over. */
type Elements = Readonly<Record<"status" | "messages" | "rows" | "stopButton", HTMLElement>>
type Values = StatementResponse["rows"][number]

interface Request {
  readonly statement: string
  readonly node: string | undefined
  readonly consistency: string
}

const MAX_SHOWN_ROWS = 500
/** Limits how often a busy result is redrawn. */
const PAGE_INTERVAL_MS = 100
const RETRY_MS = 500
const RESPONSE_TIMEOUT_MS = 10_000
/** The coordinator is stopped or paused, or the request could not be forwarded. */
const TRANSIENT_STATUSES = new Set([409, 502, 503])

export class LiveResult {
  readonly #context: CqlContext
  readonly #elements: Elements
  readonly #state = make("b")
  readonly #count = make("span")
  readonly #source = make("span")
  readonly #problem = make("p", { class: "error", hidden: true })
  readonly #warnings = make("p", { hidden: true })
  #copy: Values[] = []
  #isStopped = false

  constructor(context: CqlContext, elements: Elements) {
    this.#context = context
    this.#elements = elements
    elements.status.replaceChildren(this.#state, this.#count, this.#source)
    elements.messages.prepend(this.#problem, this.#warnings)
    elements.stopButton.hidden = false
  }

  /** Runs until `stop` or a permanent error. `nextRequest` is called for each page after the first. */
  async follow(first: StatementResponse, request: Request, nextRequest: () => Request): Promise<void> {
    let { pagingState } = first
    for (let page: StatementResponse | Error = first; !this.#isStopped;) {
      setText(this.#source, ` · ${request.node ?? first.coordinator} · ${request.consistency}`)
      const problem = page instanceof Error ? page.message : page.error
      if (problem !== null && !isTransient(page)) return this.stop(problem)
      if (page instanceof Error || problem !== null)
        this.#showState("Interrupted", `Retrying. The rows may be out of date.\n${problem}`)
      else {
        pagingState = page.pagingState
        this.#apply(page)
        this.#showState("Live", "")
      }
      await new Promise((resolve) => setTimeout(resolve, problem === null ? PAGE_INTERVAL_MS : RETRY_MS))
      // oxlint-disable-next-line typescript/no-unnecessary-condition -- It changes during an await.
      if (this.#isStopped) return
      request = nextRequest()
      page = await this.#fetch(request, pagingState)
    }
  }

  /** Leaves the rows on the page. */
  stop(error = ""): void {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#showState(error === "" ? "Stopped" : "Failed", error)
    const { stopButton, rows } = this.#elements
    if (document.activeElement === stopButton) rows.focus()
    stopButton.hidden = true
  }

  /** The timeout is kept here because the node that forwards the request can be paused, as can the coordinator. */
  #fetch(request: Request, pagingState: string | null): Promise<StatementResponse | Error> {
    return new Promise((resolve) => {
      const timeoutMs = RESPONSE_TIMEOUT_MS + maxPageWaitMs(request.statement)
      const timer = setTimeout(() => resolve(new Error(`no response within ${timeoutMs / 1000} s`)), timeoutMs)
      this.#context
        .request<StatementResponse>("POST", "/console/query", { ...request, isTraced: false, pagingState })
        .finally(() => clearTimeout(timer))
        .then(resolve, resolve)
    })
  }

  #apply(page: StatementResponse): void {
    if (page.rows.every(([op]) => op === "progress")) return
    const isReset = page.rows[0]?.[0] === "reset"
    if (isReset) this.#copy = []
    const before = new Set(this.#copy)
    for (const row of page.rows) {
      const [from, to] = row.slice(-3)
      if (from !== null) this.#copy.splice(Number(from), 1)
      if (to !== null) this.#copy.splice(Number(to), 0, selectedPart(row))
    }
    const rows = this.#copy.slice(0, MAX_SHOWN_ROWS)
    const isChanged = (row: Values): boolean => !isReset && !before.has(row)
    this.#elements.rows.replaceChildren(makeGrid({ columns: selectedPart(page.columns), rows }, { isChanged }))
    const { length } = this.#copy
    const shown = length > rows.length ? `first ${rows.length} of ` : ""
    setText(this.#count, ` · ${shown}${length} ${length === 1 ? "row" : "rows"}`)
    showMessage(this.#warnings, page.warnings.map((warning) => `Warning: ${warning}`).join("\n"))
  }

  #showState(state: "Live" | "Interrupted" | "Stopped" | "Failed", problem: string): void {
    setText(this.#state, state)
    this.#state.dataset["live"] = state.toLowerCase()
    showMessage(this.#problem, problem)
  }
}

function isTransient(failure: StatementResponse | Error): boolean {
  if (failure instanceof ResponseError) return TRANSIENT_STATUSES.has(failure.status)
  return failure instanceof Error || failure.isTransient === true
}

function showMessage(element: HTMLElement, text: string): void {
  setText(element, text)
  element.hidden = text === ""
}
