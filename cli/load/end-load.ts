// Sends the last request of a load. Once that has taken effect, the cluster no longer knows of the load and refuses a rerun.
// So the request is idempotent, and other nodes repeat it if its node fails.
import { type Parameters, type Target, UnreachableError, askNode } from "../../node/admin/admin-client.ts"

const MAX_NODES = 3

/** `isRepeated` is true if an earlier attempt may have done the work, whose response is then lost. */
export async function endLoad(
  admin: Target,
  endpoints: ReadonlyMap<string, Target>,
  ...request: [verb: string, parameters: Parameters, body?: Buffer]
): Promise<{ readonly response: Readonly<Record<string, unknown>>; readonly isRepeated: boolean }> {
  let failure: unknown = null
  for (const target of [...new Set([admin, ...endpoints.values()])].slice(0, MAX_NODES)) {
    try {
      return { response: await askNode(target, ...request), isRepeated: failure !== null }
    } catch (error) {
      failure ??= error
    }
  }
  if (!(failure instanceof UnreachableError)) throw failure
  throw new UnreachableError(
    `${failure.message}. All rows are written, so if a rerun is refused, this run has finished`,
  )
}
