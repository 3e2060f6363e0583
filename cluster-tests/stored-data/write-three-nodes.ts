// Creates an archive of three nodes by running another release, which must be checked out with its dependencies
// installed:
//
//   node cluster-tests/stored-data/write-three-nodes.ts CHECKOUT COMMIT-KIND.json.gz KIND
//
// three-nodes.ts describes the kinds altering, joining and absent. backup-formats.ts describes the kind backups,
// two-centres.ts the kind centres, and encoded-values.ts the kind values. The nodes run on 127.0.0.1 to 127.0.0.3 with the
// default ports, which must be free.
import assert from "node:assert"
import { randomUUID } from "node:crypto"
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { setTimeout } from "node:timers/promises"
import { policies } from "cassandra-driver"
import { BACKUPS_DIALECT, BACKUP_STEPS, PARTIAL_FORMAT } from "./backup-formats.ts"
import { FLUSHED_VALUES, LOGGED_VALUES } from "./encoded-values.ts"
import { ReleaseCluster, SETTLE_MS } from "./release-cluster.ts"
import {
  ALTER_KEYSPACE,
  CREATE_ROLE,
  FULL_KEYSPACE,
  LOGINS,
  MISSED_CHANGES,
  MOVED_KEYSPACE,
  STALLED_BATCH,
  STALLED_PROPOSAL,
  SWITCH_WRITES,
  WAIT_FOR_VIEWS,
} from "./three-nodes.ts"
import { CENTRES_SCHEMA, EARLY_READINGS, LATE_READINGS, dataCenterOf } from "./two-centres.ts"

interface Kind {
  readonly write: () => Promise<void>
  readonly nodeArguments?: (node: number) => readonly string[]
}

const TOKEN_FILE = "admin-token"
const KINDS: Readonly<Record<string, Kind>> = {
  altering: { write: writeAltering, nodeArguments: () => [...LOGINS, "--admin-token-file", TOKEN_FILE] },
  joining: { write: writeJoining },
  absent: { write: writeAbsent },
  backups: { write: writeBackups, nodeArguments: () => ["--dialect", BACKUPS_DIALECT] },
  centres: {
    write: writeCentres,
    nodeArguments: (node) => ["--data-center", dataCenterOf(node), "--max-view-backlog-size", "2"],
  },
  values: { write: writeValues },
}
/** The exit code of a backup that lacks a node, but has every write at QUORUM. */
const QUORUM_BACKUP = 3

const [checkout = "", archive = "", name = ""] = process.argv.slice(2)
const kind = KINDS[name]
if (kind === undefined) throw new Error(`Usage: write-three-nodes.ts CHECKOUT ARCHIVE ${Object.keys(KINDS).join("|")}`)
const cluster = new ReleaseCluster({
  checkout,
  nodeArguments: (node) => [
    "--data",
    `node${node}`,
    "--commitlog-segment-size",
    "1",
    ...(kind.nodeArguments?.(node) ?? []),
  ],
  preload: import.meta.resolve("./stall-work.ts"),
  client: {
    credentials: { username: "cassandra", password: "cassandra" },
    // Node 1 coordinates everything, so it has the hints, and node 2 has the batch log.
    policies: {
      loadBalancing: new policies.loadBalancing.AllowListPolicy(new policies.loadBalancing.RoundRobinPolicy(), [
        "127.0.0.1:9042",
      ]),
    },
    socketOptions: { readTimeout: 0 },
  },
})
const stallFile = join(cluster.directory, "stall")
const tokenFile = join(cluster.directory, TOKEN_FILE)
try {
  await kind.write()
  await setTimeout(SETTLE_MS)
  await cluster.killAll()
  for (const path of [stallFile, tokenFile]) rmSync(path, { force: true })
  cluster.pack(archive)
} finally {
  await cluster.close()
}

async function writeAltering(): Promise<void> {
  // With logins, a backup needs the admin token.
  const token = randomUUID()
  writeFileSync(tokenFile, token, { mode: 0o600 })
  process.env["BELVEDERE_ADMIN_TOKEN"] = token
  await cluster.start(1)
  // From 0.9.0 on, a cluster with logins generates a secret, which a joining node needs.
  const secretFile = join(cluster.directory, "node1/cluster-secret")
  if (existsSync(secretFile)) process.env["BELVEDERE_CLUSTER_SECRET"] = readFileSync(secretFile, "utf8").trim()
  await cluster.start(2, 3)
  await cluster.run("all", ...MOVED_KEYSPACE, ...FULL_KEYSPACE, ...CREATE_ROLE, ...WAIT_FOR_VIEWS)
  cluster.nodetoolOnAll("snapshot", "-t", "kept", "ks")
  cluster.belvedere("backup", "backup")
  await killThirdNode()
  // The copy step cannot end without node 3.
  await cluster.run("quorum", ...MISSED_CHANGES, ALTER_KEYSPACE)
  // These statements get no response.
  for (const statement of [STALLED_BATCH, STALLED_PROPOSAL]) cluster.run("quorum", statement).catch(() => undefined)
}

async function writeJoining(): Promise<void> {
  await cluster.start(1, 2)
  await cluster.run("all", ...MOVED_KEYSPACE, "WAIT FOR VIEW moved.by_v")
  await setTimeout(SETTLE_MS)
  writeFileSync(stallFile, "switch")
  cluster.spawn(3)
  await setTimeout(4 * SETTLE_MS)
  await cluster.run("all", ...SWITCH_WRITES)
}

async function writeAbsent(): Promise<void> {
  await cluster.start(1, 2, 3)
  await cluster.run("all", ...FULL_KEYSPACE, ...WAIT_FOR_VIEWS)
  await killThirdNode()
  await cluster.run("quorum", ...MISSED_CHANGES)
  writeFileSync(stallFile, "absence")
}

async function writeBackups(): Promise<void> {
  await cluster.start(1, 2, 3)
  for (const { format, statements } of BACKUP_STEPS) {
    const backUp = (): void => cluster.belvedere("backup", `backup-${format}`)
    await cluster.run("all", ...statements)
    if (format === PARTIAL_FORMAT) {
      await killThirdNode()
      assert.throws(backUp, { status: QUORUM_BACKUP })
      await cluster.start(3)
      await setTimeout(SETTLE_MS)
    } else backUp()
  }
}

async function writeCentres(): Promise<void> {
  await cluster.start(1, 2, 3)
  await cluster.run("all", ...CENTRES_SCHEMA, ...EARLY_READINGS)
  cluster.belvedere("backup", "backup")
  await killThirdNode()
  await cluster.run("quorum", ...LATE_READINGS)
  await setTimeout(SETTLE_MS)
  await cluster.kill(2, "SIGTERM")
}

async function writeValues(): Promise<void> {
  await cluster.start(1, 2, 3)
  await cluster.run("all", ...FLUSHED_VALUES)
  cluster.nodetoolOnAll("flush", "ks")
  cluster.belvedere("backup", "backup")
  await killThirdNode()
  await cluster.run("quorum", ...LOGGED_VALUES)
}

async function killThirdNode(): Promise<void> {
  await setTimeout(SETTLE_MS)
  await cluster.kill(3)
  await setTimeout(SETTLE_MS)
}
