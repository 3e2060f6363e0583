// The chart's scheduled backups to a MinIO server, and a restore after all volumes are lost.
import { spawn } from "node:child_process"
import { mkdirSync, mkdtempSync } from "node:fs"
import { join } from "node:path"
import { beforeAll, expect, test } from "vitest"
import { STATE, TEST_HOST, run } from "./namespace.ts"
import { useRelease } from "./release.ts"

const ADDRESS = `${TEST_HOST}:9000`
const KEYS = ["AWS_ACCESS_KEY_ID=test-user", "AWS_SECRET_ACCESS_KEY=test-password"]
const BACKUP = { location: "s3://backups/shop", endpoint: `http://${ADDRESS}`, existingSecret: "s3", keep: 1 }
const release = useRelease("backup")

beforeAll(() => {
  const home = mkdtempSync(join(STATE, "minio-"))
  mkdirSync(join(home, "data/backups"), { recursive: true })
  const settings = { MINIO_ROOT_USER: "test-user", MINIO_ROOT_PASSWORD: "test-password", MINIO_UPDATE: "off" }
  const minio = spawn("minio", ["server", "--quiet", "--address", ADDRESS, join(home, "data")], {
    env: { ...settings, MINIO_BROWSER: "off", PATH: process.env["PATH"], HOME: home },
    stdio: "inherit",
  })
  return () => void minio.kill()
})

test("a backup runs on schedule under load, and the next one prunes it", async () => {
  await release.kubectl("create secret generic s3", ...KEYS.map((key) => `--from-literal=${key}`))
  await release.load.during(async () => {
    await release.upgrade({ backup: { ...BACKUP, schedule: "* * * * *" } })
    await expect.poll(() => release.field("cronjob/belvedere-backup", ".status.lastSuccessfulTime")).not.toBe("")
  })
  await release.upgrade({ backup: { suspend: true } })
  await expect.poll(() => release.field("cronjob/belvedere-backup", ".status.active")).toBe("")
  expect(await runJob("backup")).toMatch(/Backed up .* of 3 nodes[^]*Deleted backup/)
})

test("after all volumes are lost, a new cluster forms only when asked, and the restore has every write", async () => {
  await release.loseVolumes(0, 1, 2)
  await run(["sh", "-c", await release.advice("belvedere-0", "no other member responds")])
  await release.untilHealthy(3)
  await expect(release.load.verify()).rejects.toThrow(/keyspace.*shop/i)
  expect(await runJob("restore")).toContain("Built and verified shop.by_customer")
  await release.load.verify()
})

/** Returns the log of a job that has succeeded. */
async function runJob(name: string): Promise<string> {
  await release.kubectl(`create job ${name} --from cronjob/belvedere-${name}`)
  await release.kubectl(`wait --for condition=Complete --timeout 5m job/${name}`)
  return release.kubectl(`logs --tail -1 --selector job-name=${name}`)
}
