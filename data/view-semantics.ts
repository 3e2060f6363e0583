// The semantics of a view, and the cluster's default for new views. Descriptors store only 'sql'.
import type { SchemaDescriptor, TableSchema, ViewDescriptor, ViewSemantics } from "./schema.ts"

export const VIEW_SEMANTICS: readonly ViewSemantics[] = ["cql", "sql"]

export function semanticsOf(view: ViewDescriptor | null): ViewSemantics {
  return view?.semantics ?? "cql"
}

export function defaultSemantics({ viewSemantics }: Pick<SchemaDescriptor, "viewSemantics">): ViewSemantics {
  return viewSemantics ?? "cql"
}

export function withDefaultSemantics(schema: SchemaDescriptor, semantics: ViewSemantics): SchemaDescriptor {
  const { viewSemantics: _, ...rest } = schema
  return semantics === "sql" ? { ...rest, viewSemantics: semantics } : rest
}

/** Whether release 0.6.0 or a later one compiled the view. Those before it recorded no feature level. */
export function isStampedView({ view, descriptor }: TableSchema): boolean {
  return view !== null && descriptor.featureLevel !== undefined
}
