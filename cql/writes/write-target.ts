import type { KeyRestriction, TokenRestriction } from "../expressions/select-restriction.ts"

/** The rows that a statement writes. */
export interface WriteTarget {
  /** One restriction (= or IN) for each column of the partition key, in key order. */
  readonly keys: readonly KeyRestriction[]
  /** The clustering restrictions, in clustering order. In a DELETE, the last one may be a slice. */
  readonly clustering: readonly KeyRestriction[]
  /** If set, only the keys with these tokens are written. */
  readonly token?: TokenRestriction
}
