// A linearizability checker for the history of one object. A history is linearizable if its responses can be explained
// by an order in which each operation takes effect at one instant between its call and its response (Herlihy and Wing,
// 1990). The search is Wing and Gong's, with Lowe's memoization.
//
// An operation without a response may take effect at any time after its call, or never.
export interface Operation<State> {
  readonly calledMs: number
  /** The time of the response, or Infinity if the outcome is unknown. */
  readonly respondedMs: number
  /** A description for failure messages. */
  readonly text: string
  /** Returns the state after the operation, or null if the observed response is impossible in the given state. */
  readonly apply: (state: State) => State | null
}

const MAX_STEPS = 2_000_000

/**
 * Returns null if the history is linearizable. Otherwise returns a report with the longest valid order that was found,
 * followed by all operations. Throws if the search exceeds MAX_STEPS.
 */
export function whyNotLinearizable<State>(history: readonly Operation<State>[], initial: State): string | null {
  const operations = history.toSorted((a, b) => a.calledMs - b.calledMs)
  const certain = operations.filter(({ respondedMs }) => respondedMs < Infinity).length
  const seen = new Set<string>()
  const done = new Uint8Array(operations.length)
  const order: Operation<State>[] = []
  let longest: string[] = []
  let steps = 0

  /** Tries to extend `order` from `state`. `left` counts the operations with a response that are not in it yet. */
  const search = (state: State, left: number): boolean => {
    if (left === 0) return true
    // The outcome depends only on the set of ordered operations and the state, so each such pair is searched once.
    const memoKey = `${Buffer.from(done).toString("latin1")}${JSON.stringify(state)}`
    if (seen.has(memoKey)) return false
    seen.add(memoKey)
    if (++steps > MAX_STEPS)
      throw new Error(`the search gave up after ${MAX_STEPS} steps on ${operations.length} operations`)
    // Real-time order: the next operation must have been called before the earliest response among the remaining ones.
    let firstAnswerMs = Infinity
    operations.forEach(({ respondedMs }, index) => {
      if (done[index] === 0) firstAnswerMs = Math.min(firstAnswerMs, respondedMs)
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
      if (search(next, operation.respondedMs < Infinity ? left - 1 : left)) return true
      order.pop()
      done[index] = 0
    }
    return false
  }
  return search(initial, certain) ? null : [...longest, "of", ...operations.map(describe)].join("\n")
}

function describe({ calledMs, respondedMs, text }: Omit<Operation<unknown>, "apply">): string {
  return `  ${calledMs.toFixed(1)}-${respondedMs === Infinity ? "?" : respondedMs.toFixed(1)} ${text}`
}
