// The CQL dialect that a node presents when it connects. The network never connects nodes of different dialects, and
// node/members/dialect-agreement.ts reads the refusals to decide which side is wrong.

export interface DialectClaim {
  readonly name: string
  /** Whether the node has seen a majority of its cluster run this dialect. It may change while the node runs. */
  readonly isConfirmed: boolean
}

/** The claim of a handshake that names no dialect. */
export const IMPLIED_CLAIM: DialectClaim = { name: "cassandra-5", isConfirmed: true }

/** Returns the reason for refusing a node of the dialect `theirs`. The text is part of the internode protocol. */
export function dialectRefusal(theirs: string, own: DialectClaim): string {
  return `--dialect ${theirs.slice(0, 30)}, ours is --dialect ${own.name}${own.isConfirmed ? "" : " (unconfirmed)"}`
}

/** Returns the other node's dialect if a request failed because of it and it is confirmed, and otherwise null. */
export function confirmedDialectIn(failure: string): string | null {
  return /, ours is --dialect ([\w-]+)$/.exec(failure)?.[1] ?? null
}
