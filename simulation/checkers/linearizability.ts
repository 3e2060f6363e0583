// Whether what clients were told about one object can have happened in some order that respects time: an operation takes effect at
// one instant between its call and its answer (Herlihy and Wing, 1990; the search is that of Wing and Gong with Lowe's memory).
//
// An operation without an answer may take effect at any time after its call, or never.
export interface Operation<State> {
  readonly calledMs: number
  /** Infinity: nobody knows whether it took effect. */
  readonly answeredMs: number
  /** For people. */
  readonly text: string
  /** The state after it; null: from this state it would not have been answered as it was. */
  readonly apply: (state: State) => State | null
}

const MAX_STEPS = 2_000_000

/** Null: there is such an order. Otherwise the operations of the longest one, and what could not follow. Throws when the search takes too long. */
export function whyNotLinearizable<State>(history: readonly Operation<State>[], initial: State): string | null {
  const operations = history.toSorted((a, b) => a.calledMs - b.calledMs)
  const certain = operations.filter(({ answeredMs }) => answeredMs < Infinity).length
  const seen = new Set<string>()
  const done = new Uint8Array(operations.length)
  const order: Operation<State>[] = []
  let longest: string[] = []
  let steps = 0

  /** `left`: answered operations that are not placed yet. */
  const search = (state: State, left: number): boolean => {
    if (left === 0) return true
    const place = `${Buffer.from(done).toString("latin1")}${JSON.stringify(state)}`
    if (seen.has(place)) return false
    seen.add(place)
    if (++steps > MAX_STEPS) throw new Error(`no answer after ${MAX_STEPS} steps about ${operations.length} operations`)
    // Nothing that was called after another's answer can come before it.
    let firstAnswerMs = Infinity
    operations.forEach(({ answeredMs }, index) => {
      if (done[index] === 0) firstAnswerMs = Math.min(firstAnswerMs, answeredMs)
    })
    for (let index = 0; index < operations.length; index++) {
      const operation = operations[index] as Operation<State>
      if (operation.calledMs > firstAnswerMs) break
      if (done[index] === 1) continue
      const next = operation.apply(state)
      if (next === null) continue
      done[index] = 1
      order.push(operation)
      if (order.length > longest.length) longest = [...order.map(describe), `then: ${JSON.stringify(next)}`]
      if (search(next, operation.answeredMs < Infinity ? left - 1 : left)) return true
      order.pop()
      done[index] = 0
    }
    return false
  }
  return search(initial, certain) ? null : [...longest, "of", ...operations.map(describe)].join("\n")
}

function describe({ calledMs, answeredMs, text }: Omit<Operation<unknown>, "apply">): string {
  return `  ${calledMs.toFixed(1)}-${answeredMs === Infinity ? "?" : answeredMs.toFixed(1)} ${text}`
}
