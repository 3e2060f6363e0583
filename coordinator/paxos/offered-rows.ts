// The rows that an offer (offer-round.ts) is worked out from, as one replica has them.
import type { LocalStore } from "../../data/local-store.ts"
import type { ReadCommand } from "../../data/read-command.ts"
import type { Buffer, Maybe } from "../../runtime/pure.ts"
import { ResponseWriter } from "../reads/read-response.ts"
import { andThen } from "./waits.ts"

/** More is left to an ordinary read, which has a budget for what it holds. */
const MOST_BYTES = 64 * 1024

/** A response (read-response.ts); null: too large. */
export function readOfferedRows(store: LocalStore, command: ReadCommand): Maybe<Buffer | null> {
  const response = new SmallResponse(512)
  return andThen(store.read(command, response), () => (response.isStopped ? null : response.out.view()))
}

class SmallResponse extends ResponseWriter {
  override row(bytes: Uint8Array, from: number, to: number, live: boolean): boolean {
    if (this.out.length + to - from > MOST_BYTES) this.stop()
    return !this.isStopped && super.row(bytes, from, to, live)
  }
}
