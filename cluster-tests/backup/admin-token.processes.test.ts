// With an admin token, commands find the other machines themselves, and send the token only to the one that was named.
import { subscribe, unsubscribe } from "node:diagnostics_channel"
import { writeFileSync } from "node:fs"
import type { ClientRequest } from "node:http"
import { expect, onTestFinished, test, vi } from "vitest"
import { takeBackup } from "../../cli/backup/take-backup.ts"
import { guessMachines, statusOf } from "../../cli/client/reachable-nodes.ts"
import type { Table } from "../../cli/import/read-schema.ts"
import { snapshotTarget } from "../../cli/import/snapshot-target.ts"
import { adminEndpoints } from "../../cli/load/routes.ts"
import { askNode } from "../../node/admin/admin-client.ts"
import { addressAfter } from "../../node/local/local-cluster.ts"
import { FIRST_ADDRESS, LONG_TIMEOUTS } from "../processes/cluster.ts"
import { inForeground } from "../processes/foreground.ts"
import { LAUNCHER, belvedere, temporaryDirectory } from "../processes/launcher.ts"

const TOKEN = "a-token-for-this-test-only"
const NAMED = { host: FIRST_ADDRESS, port: "7199" }
const OTHER = addressAfter(FIRST_ADDRESS, 1)

test("a backup and a correction's snapshot reach both nodes of a machine that was not named", async () => {
  const { path, remove } = temporaryDirectory()
  onTestFinished(remove)
  writeFileSync(`${path}/token`, TOKEN)
  for (const [address, ...more] of [[FIRST_ADDRESS], [OTHER, "--nodes", "2"]] as const) {
    const place = ["--data", `${path}/${address}`, "--address", address, "--admin-address", address]
    const common = ["--seeds", FIRST_ADDRESS, "--admin-token-file", `${path}/token`, ...LONG_TIMEOUTS]
    await inForeground(process.execPath, [LAUNCHER, "node", ...place, ...common, ...more], /Startup complete/)
  }
  const statements = `CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3};
    CREATE TABLE k.t (id int PRIMARY KEY); INSERT INTO k.t (id) VALUES (1)`
  expect(await belvedere("shell", FIRST_ADDRESS, "-e", statements)).toMatchObject({ code: 0 })

  const recipients = new Set<string>()
  const record = (message: unknown): void => {
    const { request } = message as { request: ClientRequest }
    if (JSON.stringify(request.getHeaders()).includes(TOKEN)) recipients.add(request.host)
  }
  subscribe("http.client.request.start", record)
  vi.stubEnv("BELVEDERE_ADMIN_TOKEN", TOKEN)
  onTestFinished(() => {
    unsubscribe("http.client.request.start", record)
    vi.unstubAllEnvs()
  })
  expect(await takeBackup(await guessMachines(NAMED), `${path}/backup`)).toMatchObject({ nodes: 3, gaps: null })
  const hostIds = (await statusOf(NAMED)).members.map(({ hostId }) => hostId)
  const name = await snapshotTarget({ ...NAMED, hosts: undefined, hostIds }, [{ keyspace: "k", name: "t" } as Table])
  expect([...(await adminEndpoints(NAMED, null)).values()]).toEqual([NAMED])
  expect([...recipients]).toEqual([FIRST_ADDRESS])

  expect(await askNode({ host: OTHER, port: "7200" }, "listsnapshots", [])).toMatchObject({ snapshots: [{ name }] })
  for (const args of [
    ["-h", FIRST_ADDRESS],
    ["--hosts", `${FIRST_ADDRESS},${OTHER}`],
  ])
    expect(await belvedere("backup", ...args, `${path}/backup${args[0]}`)).toMatchObject({ code: 0 })
})
