// Changes the number of the chart's pods under load.
import { expect, test } from "vitest"
import { run } from "./namespace.ts"
import { useRelease } from "./release.ts"

const release = useRelease("scaling")

test("scaling up joins nodes in order, and restarts none", async () => {
  const uid = await release.field("pod/belvedere-2", ".metadata.uid")
  await release.addVolumes(4)
  await release.load.during(async () => {
    await release.upgrade({ replicas: 5 })
    await expect.poll(() => release.kubectl("logs belvedere-4")).toContain("joins once belvedere-3 is up")
    await release.addVolumes(3)
    await release.untilHealthy(5)
  })
  expect(await release.field("pod/belvedere-2", ".metadata.uid")).toBe(uid)
})

test("kubectl scale is refused, and so are fewer nodes than the replication factor", async () => {
  await expect(release.kubectl("scale sts/belvedere --replicas 4")).rejects.toThrow("helm upgrade --set replicas")
  await expect(release.upgrade({ replicas: 2 })).rejects.toThrow("pre-upgrade hooks failed")
  expect(await release.kubectl("logs job/belvedere-scale-down")).toContain("replication factor in keyspace shop")
  await release.untilHealthy(5)
})

test("scaling down decommissions nodes, and keeps their volumes", async () => {
  await release.load.during(async () => {
    await release.upgrade({ replicas: 3 })
    await release.untilHealthy(3)
  })
  expect(await release.field("pvc/data-belvedere-4", ".status.phase")).toBe("Bound")
})

test("a decommissioned pod joins again once its old volume is deleted", async () => {
  await release.upgrade({ replicas: 4 })
  await expect.poll(() => release.kubectl("logs belvedere-3")).toContain("left the cluster")
  await release.loseVolumes(3)
  await release.untilHealthy(4)
})

test("a rollback to fewer nodes decommissions too", async () => {
  await run(`helm -n ${release.name} rollback belvedere 1`)
  await release.untilHealthy(3)
  await release.load.verify()
})
