// Retries the writes of a restore or an import, which need all replicas, so that one slow moment does not end the job.
import { InvalidRequestError, RequestError } from "../../cql/errors.ts"
import type { Clock } from "../../runtime/clock.ts"
import type { MaybePromise } from "../../runtime/pure.ts"
import { OperationError } from "./operation-error.ts"

const ATTEMPTS = 5
const RETRY_MS = 500

/** Calls `write` until it succeeds. If it keeps failing, rejects with an OperationError that ends with `advice`. */
export async function retriedWrite<T>(clock: Clock, advice: string, write: () => MaybePromise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await write()
    } catch (error) {
      if (!(error instanceof RequestError)) throw error
      if (error instanceof InvalidRequestError) throw new OperationError(error.message)
      if (attempt === ATTEMPTS) throw new OperationError(`${error.message}. ${advice}`)
    }
    await clock.sleep(RETRY_MS * attempt)
  }
}
