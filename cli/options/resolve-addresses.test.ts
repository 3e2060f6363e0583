import dns from "node:dns/promises"
import { syncBuiltinESMExports } from "node:module"
import { afterAll, beforeAll, expect, test, vi } from "vitest"
import type { Requester } from "../../node/admin/admin-client.ts"
import { resolvePeers } from "../../node/process/resolve-peers.ts"
import type { NodeConfig } from "../../node/settings/config.ts"
import { createLog } from "../../node/support/log.ts"
import { withMemberNames } from "../nodetool/member-name.ts"
import { resolveAddresses } from "./resolve-addresses.ts"

/** A resolver in which db1 to db9 have an address of each family, and no other name exists. */
async function lookup(name: string, { order }: { order: string }): Promise<{ address: string }[]> {
  const number = /^db(\d)$/i.exec(name)?.[1]
  if (number === undefined) throw Object.assign(new Error("not found"), { code: "ENOTFOUND" })
  const found = [{ address: `10.0.0.${number}` }, { address: `fd00::${number}` }]
  return order === "ipv6first" ? found.reverse() : found
}

beforeAll(() => {
  vi.spyOn(dns, "lookup").mockImplementation(lookup as never)
  syncBuiltinESMExports()
})
afterAll(() => {
  vi.restoreAllMocks()
  syncBuiltinESMExports()
})

const LOOPBACK = { address: "127.0.0.1", adminAddress: "127.0.0.1" }

test("names resolve to IPv4, unless the node listens on IPv6", async () => {
  const names = { broadcastAddress: "DB2", nativeAddress: "db3", broadcastNativeAddress: "db4", adminAddress: "db5" }
  expect(await resolveAddresses({ ...names, address: "db1", addresses: ["db6", " [FD00::07]"] })).toEqual({
    address: "10.0.0.1",
    broadcastAddress: "10.0.0.2",
    nativeAddress: "10.0.0.3",
    broadcastNativeAddress: "10.0.0.4",
    adminAddress: "10.0.0.5",
    addresses: ["10.0.0.6", "fd00::7"],
    hostNames: ["db1", "db2", "db3", "db4", "db5", "db6"],
  })
  expect(await resolveAddresses({ ...names, address: "::" })).toMatchObject({ broadcastAddress: "fd00::2" })
})

test.each([
  [{ address: "absent" }, '--address (listen_address): the host name "absent" does not resolve (ENOTFOUND)'],
  [{ nativeAddress: "db1:9042" }, '--native-address (rpc_address): "db1:9042" is not an IP address or a host name'],
  [{ addresses: ["db1", ""] }, '--addresses: "" is not an IP address or a host name'],
  [{ address: "fe80::1%eth0" }, "fe80::1%eth0 cannot be advertised"],
])("%j is rejected", async (options, message) => {
  await expect(resolveAddresses({ ...LOOPBACK, ...options })).rejects.toThrow(message)
})

test("only the node's own seed is resolved, and a replaced node that no longer resolves is a warning", async () => {
  const lines: string[] = []
  const log = createLog("INFO", (line) => lines.push(line))
  const seeds = ["db1", "db2", "absent:7001"]
  const own = { address: "fd00::1", broadcastAddress: "fd00::1", listenPort: 7000, seeds }
  const resolve = (replace: string): Promise<NodeConfig> => resolvePeers({ ...own, replace } as never, log)
  expect(await resolve("db3")).toMatchObject({ seeds: ["[fd00::1]:7000", "db2", "absent:7001"], replace: "fd00::3" })
  expect(await resolve("db3:7001")).toMatchObject({ replace: "[fd00::3]:7001" })
  expect(await resolve("gone")).toMatchObject({ replace: "gone" })
  expect(lines).toEqual([expect.stringContaining('--replace: the host name "gone" does not resolve')])
})

test("nodetool replaces a name by the address that is a member", async () => {
  const ask: Requester = async () => ({ members: [{ address: "fd00::2", port: 7000 }] })
  expect(
    await withMemberNames(ask, "repair", [
      ["hosts", "db2, db2:7000,::1"],
      ["table", "db2"],
    ]),
  ).toEqual([
    ["hosts", "fd00::2,[fd00::2]:7000,::1"],
    ["table", "db2"],
  ])
  await expect(withMemberNames(ask, "assassinate", [["address", "absent"]])).rejects.toThrow("does not resolve")
})
