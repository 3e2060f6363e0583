// Restarts and losses of the chart's pods under load.
import { readFileSync, readdirSync } from "node:fs"
import { expect, test } from "vitest"
import { run } from "./namespace.ts"
import { useRelease } from "./release.ts"

const release = useRelease("failures")

test("racks are zones, and clients need TLS and a password", async () => {
  expect((await release.members()).map(({ rack }) => rack)).toEqual(["zone-1", "zone-2", "zone-3"])
  const login = `-u cassandra -p ${await release.secret("superuser-password")}`
  const query = (options: string): Promise<string> =>
    release.kubectl(`exec belvedere-0 -- cqlsh ${options} -e`, "SELECT rack FROM system.local")
  expect(await query(`--ssl ${login}`)).toContain("zone-1")
  await expect(query(login)).rejects.toThrow(/connect/i)
  await expect(query("--ssl")).rejects.toThrow(/authenticat/i)
})

test("a rolling restart drains each node, and keeps its host id at a new address", async () => {
  const before = await release.members()
  const log = release.kubectl("logs --follow belvedere-0")
  await release.load.during(async () => {
    await release.upgrade({ extraArgs: ["--max-hint-window", 7_200_000] })
    await release.kubectl("rollout status sts/belvedere")
  })
  expect(await log).toMatch(/DRAINED$/)
  const after = await release.untilHealthy(3)
  expect(after.map(({ hostId }) => hostId)).toEqual(before.map(({ hostId }) => hostId))
  expect(after.filter(({ address }, index) => address === before[index]?.address)).toEqual([])
})

test("a pod that is killed and deleted returns as the same member", async () => {
  const [, before] = await release.members()
  await release.load.during(async () => {
    await killContainer("belvedere-1")
    await release.kubectl("delete pod belvedere-1")
    const [, after] = await release.untilHealthy(3)
    expect(after?.hostId).toBe(before?.hostId)
    expect(after?.address).not.toBe(before?.address)
  })
})

test("the first pod loses its volume, blocks evictions, and replaces its node only when asked", async () => {
  const [lost] = await release.members()
  await expect.poll(() => tryEviction("belvedere-2")).toContain("Success")
  await release.load.during(async () => {
    await killContainer("belvedere-0")
    await release.loseVolumes(0)
    const command = await release.advice("belvedere-0", "its volume is empty")
    expect(await release.members("belvedere-1")).toMatchObject([{ hostId: lost?.hostId, isUp: false }, {}, {}])
    await expect(tryEviction("belvedere-2")).rejects.toThrow("disruption budget")
    await run(command)
    const [replacement] = await release.untilHealthy(3)
    expect(replacement?.hostId).not.toBe(lost?.hostId)
    expect(replacement?.rack).toBe("zone-1")
  })
})

test("an emptied first pod creates no cluster while the others are stopped, which return at new addresses", async () => {
  await release.kubectl("scale sts/belvedere --replicas 0")
  await release.kubectl("delete pvc data-belvedere-0")
  await release.kubectl("wait --for delete --timeout 5m pod/belvedere-1 pod/belvedere-2")
  await release.addVolumes(0)
  await release.kubectl("cordon machine-2 machine-3")
  try {
    await release.kubectl("scale sts/belvedere --replicas 3")
    await release.advice("belvedere-0", "no other member responds")
  } finally {
    await release.kubectl("uncordon machine-2 machine-3")
  }
  await run(await release.advice("belvedere-0", "its volume is empty"))
  await release.untilHealthy(3)
  await release.load.verify()
})

test("installing again after helm uninstall brings back the data and the password", async () => {
  await run(`helm -n ${release.name} uninstall belvedere`)
  await expect.poll(() => release.kubectl("get pods -l !job-name -o name")).toBe("")
  await release.deploy()
  await release.load.verify()
})

function tryEviction(name: string): Promise<string> {
  const path = `/api/v1/namespaces/${release.name}/pods/${name}/eviction?dryRun=All`
  const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name } }
  return run(`kubectl create --raw ${path} -f -`, JSON.stringify(eviction))
}

/** Sends SIGKILL to the processes in the container's cgroup. Deleting the pod would let the node drain. */
async function killContainer(pod: string): Promise<void> {
  const [, id = ""] = (await release.field(`pod/${pod}`, ".status.containerStatuses[0].containerID")).split("//")
  expect(id).toHaveLength(64)
  const killed = readdirSync("/proc").filter((pid) => {
    try {
      return readFileSync(`/proc/${pid}/cgroup`, "utf8").includes(id) && process.kill(Number(pid), "SIGKILL")
    } catch {
      // The entry is not a process, or the process has exited.
      return false
    }
  })
  expect(killed).not.toEqual([])
}
