import { expect, test } from "vitest"
import { MAX_MESSAGE_SIZE } from "../../runtime/network.ts"
import { Followers } from "./raft-followers.ts"
import { RaftLog } from "./raft-log.ts"
import type { RaftMessage } from "./raft-messages.ts"

test("a follower that lacks many large entries gets them in messages below the size limit", () => {
  const log = new RaftLog<string>({ index: 1, term: 1, voters: [1] }, [])
  const sent: RaftMessage<string>[] = []
  const now = { tick: 0, term: 1, commit: 1 }
  const followers = new Followers({ log, send: (_to, message) => sent.push(message), now: () => now })
  followers.set(new Set([2]))
  const data = "x".repeat(600_000)
  for (let index = 2; index <= 65; index++) log.append({ index, term: 1, voters: null, data })
  for (let match = 1; match < log.lastIndex;) {
    followers.onResponse(2, { kind: "appended", term: 1, match })
    const message = sent.at(-1)
    expect(JSON.stringify(message).length).toBeLessThan(MAX_MESSAGE_SIZE)
    const last = message?.kind === "append" ? message.entries.at(-1)?.index : undefined
    expect(last).toBeGreaterThan(match)
    match = last as number
  }
})
