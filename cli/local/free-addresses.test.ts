import { expect, test } from "vitest"
import { findFreeAddresses } from "./free-addresses.ts"

test("other addresses are preferred, unless a port is in use on every address", async () => {
  const usual = { firstAddress: "127.0.0.1", nativePort: 9142, listenPort: 7100, adminPort: 7299 }
  expect(await findFreeAddresses(3, async (address) => address !== "127.0.0.13")).toEqual({
    firstAddress: "127.0.0.21",
    nativePort: 9042,
    listenPort: 7000,
    adminPort: 7199,
  })
  expect(await findFreeAddresses(3, async (_, port) => port !== 9042)).toEqual(usual)
  expect(await findFreeAddresses(3, async (address) => address === "127.0.0.1")).toEqual(usual)
  await expect(findFreeAddresses(3, async () => false)).rejects.toThrow("no free addresses")
})
