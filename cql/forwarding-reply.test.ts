import { expect, test, vi } from "vitest"
import { ForwardingReply } from "./forwarding-reply.ts"
import type { Reply } from "./request.ts"

test("a wrapped reply, such as an audited one, can still be made to include its columns", () => {
  const includeMetadata = vi.fn()
  const wrapped: Reply = new ForwardingReply({ includeMetadata } as unknown as Reply)
  wrapped.includeMetadata?.()
  expect(includeMetadata).toHaveBeenCalledOnce()
})
