// Restores the backups in the archives of three nodes into a real node. backups.processes.test.ts restores the others.
import { writeFileSync } from "node:fs"
import { Client, types } from "cassandra-driver"
import { expect, onTestFinished, test, vi } from "vitest"
import { FIRST_ADDRESS, type TestCluster, startCluster } from "../processes/cluster.ts"
import { belvedere, temporaryDirectory } from "../processes/launcher.ts"
import {
  BACKUPS_ARCHIVE,
  BACKUPS_DIALECT,
  BACKUP_STEPS,
  DIALECT_FORMAT,
  PARTIAL_FORMAT,
  resultsUpTo,
} from "./backup-formats.ts"
import { unpack } from "./open-archive.ts"
import { allArchives, storedDataOf } from "./stored-data.ts"
import { LOGINS, RESULTS_BEFORE_KILL, ROLE, type Results, THREE_NODE_RELEASES, movedResults } from "./three-nodes.ts"

const RESTORE = ["restore", "-h", FIRST_ADDRESS, "--replication-factor", "1"]
const ADMIN_TOKEN = "a-token-for-the-restore"
/** The format that release 0.8.0 writes for a schema with an extended view. */
const LAST_ARCHIVED_FORMAT = 11

async function startNode(...nodeArguments: readonly string[]): Promise<TestCluster> {
  const cluster = await startCluster({ nodes: 1, nodeArguments })
  onTestFinished(() => cluster.stop())
  return cluster
}

async function restore(archive: string, folder: string): Promise<void> {
  const { code, error } = await belvedere(...RESTORE, `${unpack(archive)}/${folder}`)
  expect(code, error).toBe(0)
}

async function expectResults(client: Client, results: Results): Promise<void> {
  for (const [query, expected] of Object.entries(results)) {
    const { rows } = await client.execute(query)
    expect(rows.map((row) => row.values().join(" ")).sort(), query).toEqual(expected)
  }
}

function manifestOf(archive: string, folder: string): unknown {
  return JSON.parse(String(storedDataOf(archive).files.get(`${folder}/backup.json`)))
}

test("the archives have a backup of every format", () => {
  const formats = allArchives()
    .flatMap((archive) => [...storedDataOf(archive).files])
    .filter(([path]) => /^[^/]+\/backup\.json$/.test(path))
    .map(([, bytes]) => (JSON.parse(String(bytes)) as { format: number }).format)
  expect(new Set(formats)).toEqual(new Set(Array.from({ length: LAST_ARCHIVED_FORMAT }, (_, at) => at + 1)))
  expect(manifestOf("e9f755d5-altering", "backup")).toMatchObject({ format: LAST_ARCHIVED_FORMAT })
  expect(manifestOf(BACKUPS_ARCHIVE, `backup-${PARTIAL_FORMAT}`)).toHaveProperty("gaps")
})

test.for(BACKUP_STEPS.map(({ format }) => format))("the backup of format %i is restored", async (format) => {
  const folder = `backup-${format}`
  expect(manifestOf(BACKUPS_ARCHIVE, folder)).toMatchObject({ format })
  const cluster = await startNode(...(format === DIALECT_FORMAT ? ["--dialect", BACKUPS_DIALECT] : []))
  await restore(BACKUPS_ARCHIVE, folder)
  const client = await cluster.client(1)
  await expectResults(client, resultsUpTo(format))
  if (format === DIALECT_FORMAT)
    await expect(client.execute("INSERT INTO ks.checked (k, v) VALUES (2, 0)")).rejects.toThrow("constraint")
})

test.for(THREE_NODE_RELEASES)("the backup of three nodes of %s is restored with its role", async (commit) => {
  const { path, remove } = temporaryDirectory()
  onTestFinished(remove)
  writeFileSync(`${path}/token`, ADMIN_TOKEN)
  vi.stubEnv("BELVEDERE_ADMIN_TOKEN", ADMIN_TOKEN)
  onTestFinished(() => void vi.unstubAllEnvs())
  await startNode(...LOGINS, "--admin-token-file", `${path}/token`)
  await restore(`${commit}-altering`, "backup")
  const logIn = (username: string, password: string): Client => {
    const client = new Client({
      contactPoints: [FIRST_ADDRESS],
      localDataCenter: "datacenter1",
      credentials: { username, password },
    })
    onTestFinished(() => client.shutdown())
    return client
  }
  await expectResults(logIn("cassandra", "cassandra"), { ...RESULTS_BEFORE_KILL, ...movedResults("before") })
  const reader = logIn(ROLE.name, ROLE.password)
  expect((await reader.execute("SELECT * FROM ks.t")).rows).toHaveLength(3)
  await expect(reader.execute("SELECT * FROM ks.locks")).rejects.toMatchObject({
    code: types.responseErrorCodes.unauthorized,
  })
})
