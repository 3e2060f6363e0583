// The part of a view that a job is about, as plain JSON: token ranges and clustering slices, of the view or of its base table.
import { Buffer } from "../runtime/pure.ts"
import { type ClusteringSlice, isInSlice } from "./read-command.ts"
import type { TableSchema } from "./schema.ts"
import { rangeContains, tokenOf } from "./token.ts"
import type { TokenRange } from "./topology.ts"

export interface ViewScope {
  /** Whose keys these are. */
  readonly of: "view" | "base"
  /** None wraps around. */
  readonly ranges: readonly TokenRange[]
  /** Bounds in base64. Null: whole partitions. */
  readonly slices:
    | readonly (Omit<ClusteringSlice, "start" | "end"> & { readonly start: string; readonly end: string })[]
    | null
}

export function viewScope(
  of: ViewScope["of"],
  ranges: readonly TokenRange[],
  slices: readonly ClusteringSlice[] | null,
): ViewScope {
  const text = (bound: Uint8Array): string => Buffer.from(bound).toString("base64")
  return {
    of,
    ranges,
    slices: slices?.map((slice) => ({ ...slice, start: text(slice.start), end: text(slice.end) })) ?? null,
  }
}

/** Whether a row of `table`, the one that the scope is of, lies in it. */
export function isInScope(
  { ranges, slices }: ViewScope,
  table: TableSchema,
  key: Uint8Array,
  clustering: Uint8Array,
): boolean {
  const { high, low } = tokenOf(key)
  if (!ranges.some((range) => rangeContains(range, high, low))) return false
  const bytes = (bound: string): Buffer => Buffer.from(bound, "base64")
  return (
    slices?.some((slice) =>
      isInSlice(table, clustering, { ...slice, start: bytes(slice.start), end: bytes(slice.end) }),
    ) ?? true
  )
}
