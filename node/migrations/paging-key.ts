// Roles from before release 0.3.0 have no key for sealed paging states. A starting node proposes one, so that reads do not
// depend on a metadata majority later.
import { MetadataUnavailableError, StaleSchemaError } from "../../coordinator/cluster/cluster-metadata.ts"
import { type PagingKeyDeps, proposePagingKey } from "../../coordinator/statements/paging-key.ts"

const POLL_MS = 1000

/** Resolves when there is a key or the node has stopped. Waits for the first role and a majority. */
export async function migratePagingKey(deps: PagingKeyDeps, isStopped: () => boolean): Promise<void> {
  const { metadata, clock } = deps
  while (!isStopped() && metadata.current().roles.pagingKey === undefined) {
    try {
      if (metadata.current().roles.roles.length > 0) await proposePagingKey(deps)
    } catch (error) {
      if (!(error instanceof StaleSchemaError) && !(error instanceof MetadataUnavailableError)) throw error
    }
    await clock.sleep(POLL_MS)
  }
}
