import { type MockInstance, vi } from "vitest"
import { GroupScan } from "../../coordinator/views/aggregates/group-scans.ts"

/** Ends a scan of cached aggregates at once whenever `declines` returns true, so that its SELECT reads the rows. */
export function declineGroupScans(declines: () => boolean): MockInstance {
  const { start } = GroupScan.prototype
  return vi.spyOn(GroupScan.prototype, "start").mockImplementation(function (this: GroupScan, sink, completion) {
    if (!declines()) return start.call(this, sink, completion)
    sink.scanEnded(false)
    completion.done(null)
  })
}
