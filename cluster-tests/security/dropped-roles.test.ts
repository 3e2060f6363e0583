// A connection belongs to the role that it logged in to, not to a later role of the same name.
import { expect, test } from "vitest"
import { TestConnection, authResponseFrame, queryFrame, startupFrame } from "../../cql/protocol/client-side.ts"
import { OPCODE } from "../../cql/protocol/opcode.ts"
import { Access } from "../../coordinator/statements/access.ts"
import type { Snapshot } from "../../coordinator/cluster/cluster-metadata.ts"
import { type SecuredNode, securedNode } from "../simulated/secured-node.ts"

const READ = "SELECT key FROM system.local"
const RECREATE = ["DROP ROLE u", "CREATE ROLE u WITH LOGIN = true AND PASSWORD = 'new'"]

/** Logs in over the native protocol. Returns a function that checks whether the connection may read. */
async function connect({ cluster }: SecuredNode, password: string): Promise<() => Promise<boolean>> {
  const connection = new TestConnection(cluster.node(1).parts.protocol.accept)
  const exchange = async (frame: Buffer): Promise<number | undefined> => {
    connection.send(frame)
    await cluster.sleep(500)
    return connection.takeResponses().at(-1)?.opcode
  }
  await exchange(startupFrame())
  expect(await exchange(authResponseFrame(Buffer.from(`\0u\0${password}`)))).toBe(OPCODE.authSuccess)
  return async () => (await exchange(queryFrame(READ))) === OPCODE.result
}

test("connections of a dropped role stay locked out, whether or not they have sent a request", async () => {
  const node = await securedNode()
  const [used, idle] = [await connect(node, "own"), await connect(node, "own")]
  await node.prepareWith("ALTER ROLE u WITH PASSWORD = 'own'", "ALTER ROLE u WITH LOGIN = false")
  expect(await used()).toBe(false)
  await node.prepareWith("ALTER ROLE u WITH LOGIN = true")
  expect(await used()).toBe(true)
  await node.prepareWith(...RECREATE)
  const fresh = await connect(node, "new")
  expect([await used(), await idle(), await fresh()]).toEqual([false, false, true])
  await expect(connect(node, "own")).rejects.toThrow()
})

test("a connection of a dropped role can neither execute prepared statements nor prepare new ones", async () => {
  const { cluster, client, prepareWith } = await securedNode()
  const old = client("u")
  const { prepared } = await cluster.wait(old.prepare(READ))
  await cluster.wait(old.execute(prepared!.id))
  await prepareWith(...RECREATE)
  await cluster.wait(client("u").execute(prepared!.id))
  await expect(cluster.wait(old.execute(prepared!.id))).rejects.toThrow("Role u was dropped")
  await expect(cluster.wait(old.prepare(READ))).rejects.toThrow("Role u was dropped")
})

test.each([
  { changes: RECREATE, isLockedOut: true },
  { changes: ["DROP ROLE u", "SAME HASH"], isLockedOut: true },
  { changes: ["CREATE ROLE v", "ALTER ROLE u WITH PASSWORD = 'new'"], isLockedOut: false },
])("a node that sees several changes at once: %j", async ({ changes, isLockedOut }) => {
  const { cluster, client, prepareWith } = await securedNode()
  const { metadata } = cluster.node(1)
  await prepareWith(...RECREATE)
  let seen: Snapshot = metadata.current()
  const access = new Access({
    metadata: { current: () => seen, subscribe: () => () => {} },
    dataCenter: "dc1",
    hasPermissions: true,
    network: { checksDataCenters: false, cidrMode: "OFF", checksSuperuserCidrs: false },
  })
  const { state } = client("u")
  const sameHash = `CREATE ROLE u WITH LOGIN = true AND HASHED PASSWORD = '${access.roleOf(state).own.saltedHash}'`
  await prepareWith(...changes.map((change) => (change === "SAME HASH" ? sameHash : change)))
  seen = metadata.current()
  if (isLockedOut) expect(() => access.roleOf(state)).toThrow("Role u was dropped")
  else expect(access.roleOf(state).own.name).toBe("u")
})
