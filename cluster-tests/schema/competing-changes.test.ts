import { expect, test } from "vitest"
import { ViewSession } from "../simulated/view-session.ts"

test("schema changes that are sent to three nodes at once all take effect", async () => {
  const session = await ViewSession.start(0)
  const names = Array.from({ length: 30 }, (_, at) => `c${at}`)
  await session.cluster.wait(
    Promise.all(names.map((name, at) => session.send(`ALTER TABLE k.t ADD ${name} int`, {}, 1 + (at % 3)))),
  )
  expect(session.cluster.table("k", "t").columns.map(({ name }) => name)).toEqual(expect.arrayContaining(names))
})
