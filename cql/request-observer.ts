// The interface through which a recorder (node/recording) sees what the execution of one request writes and reads.
import type { RowSink } from "../data/store/local-store.ts"
import type { MutationWriter } from "../data/rows/mutation.ts"
import type { ReadCommand } from "../data/store/read-command.ts"
import type { ColumnSchema } from "../data/schema/schema.ts"

/** The part of a Select (plan.ts) that an observer uses. */
export interface CommandSink extends RowSink {
  next(): ReadCommand | null
}

/** The part of a CasRequest (plan.ts) that an observer uses. */
export interface ConditionalSteps {
  read(): { readonly command: ReadCommand; readonly sink: RowSink }
  encode(context: { readonly writer: MutationWriter }): number
}

export interface RequestObserver {
  /** Called with the mutations of a write without conditions, before they are sent. The buffer is borrowed. */
  writing(mutations: Buffer): void
  /** Returns the object to run in place of `select`, whose result depends on `columns`. */
  selecting<S extends CommandSink>(select: S, columns: readonly ColumnSchema[], nowSeconds: number): S
  /** Returns the object to run in place of `request`. */
  conditional<R extends ConditionalSteps>(request: R): R
}
