import { expect, test } from "vitest"
import { snapshotCluster } from "./cluster-snapshot.ts"

function snapshotThrough(named: string | null): ReturnType<typeof snapshotCluster> {
  const hostIds = ["a", "b"]
  const targets = hostIds.map((hostId) => ({
    host: "127.0.0.1",
    port: "7199",
    guessedFor: hostId === named ? undefined : [hostId],
    send: async () => ({
      hostId,
      members: hostIds,
      tables: [],
      damaged: [],
      format: 11,
      schema: { keyspaces: [] },
      roles: [{ name: hostId }],
    }),
  }))
  return snapshotCluster({ targets, hostIds, isPartial: false }, "tag")
}

test("a backup takes its roles only from a node that the operator named", async () => {
  expect((await snapshotThrough("b")).manifest.roles).toEqual([{ name: "b" }])
  await expect(snapshotThrough(null)).rejects.toThrow("Name a node that is up")
})
