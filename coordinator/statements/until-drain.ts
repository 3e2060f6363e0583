// Keeps a statement that may wait for hours from delaying a shutdown, nodetool drain or disablebinary.
import { CONSISTENCY, ReadTimeoutError } from "../../cql/errors.ts"
import type { ClientState } from "../../cql/request.ts"
import type { Clock, Timer } from "../../runtime/clock.ts"

/** Lets a short wait succeed. */
const GRACE_MS = 2000
const MESSAGE = "The node is closing the connection. Work on the view continues: see system_views.view_jobs"

/** Rejects with ReadTimeoutError soon after the connection starts to drain. `work` continues, so must not use the reply. */
export function untilDrain<T>(clock: Clock, client: ClientState, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    let timer: Timer | null = null
    const cancel = client.onDrain?.(() => {
      timer = clock.after(GRACE_MS, () => reject(new ReadTimeoutError(CONSISTENCY.all, 0, 1, false, MESSAGE)))
    })
    void work.then(resolve, reject).finally(() => {
      cancel?.()
      if (timer !== null) clock.cancel(timer)
    })
  })
}
