// What the clients of live queries need to know about a statement, without loading the parser. The console imports this
// file, so it must not import anything of Node.js.

/** Below the Java driver's default request timeout of 2 s. */
export const DEFAULT_HEARTBEAT_MS = 1500
export const MAX_HEARTBEAT_MS = 60_000
const COMMENT = /(?:--|\/\/).*|\/\*[^]*?(?:\*\/|$)/g
const QUOTED = /'[^']*'|"[^"]*"|\$\$[^]*?\$\$/

export function isSubscription(statement: string): boolean {
  return /^\s*subscribe\b/i.test(statement.replace(COMMENT, " "))
}

/** Wraps a SELECT in SUBSCRIBE. Its semicolon, and anything after that, stays outside the parentheses. */
export function subscriptionTo(select: string): string {
  const marks = [...select.matchAll(new RegExp(`${QUOTED.source}|${COMMENT.source}|;`, "g"))]
  const end = marks.find(([mark]) => mark === ";")?.index ?? select.length
  // The line breaks end trailing comments.
  return `SUBSCRIBE TO (${select.slice(0, end)}\n)${select.slice(end)}\n`
}

/** An upper bound on how long a coordinator waits for a change. Clients add it to their request timeout. */
export function maxPageWaitMs(subscription: string): number {
  return /\bwith\b[^]*\bheartbeat\b/i.test(subscription) ? MAX_HEARTBEAT_MS : DEFAULT_HEARTBEAT_MS
}

/** Removes `op` from the start of a subscription's row or columns, and `op_from`, `op_to` and `op_key` from the end. */
export function selectedPart<Item>(items: readonly Item[]): Item[] {
  return items.slice(1, -3)
}
