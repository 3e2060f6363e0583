import { SocketAddress } from "node:net"
import { expect, test } from "vitest"
import { canonicalAddress, formatEndpoint, namesEndpoint, parseEndpoint, splitEndpoint } from "./endpoint.ts"

test.each([
  [" db1 ", "db1", 7000],
  ["db1:7001", "db1", 7001],
  ["::1", "::1", 7000],
  ["[::1]", "::1", 7000],
  ["[0:0:0:0:0:0:0:1]:7001", "::1", 7001],
  ["FD00::2", "fd00::2", 7000],
  ["fd00::1:2", "fd00::1:2", 7000],
  ["fd00::7000", "fd00::7000", 7000],
  ["[fd00::1:7000]", "fd00::1:7000", 7000],
  ["fd00::1:7000", "fd00::1", 7000],
  ["::1:7001", "::1", 7001],
  ["fd00:0:0:0:0:0:0:1:7001", "fd00::1", 7001],
  ["::ffff:10.0.200.1", "10.0.200.1", 7000],
  ["[fe80::01%eth0]:7001", "fe80::1%eth0", 7001],
])("%j is an endpoint", (text, address, port) => {
  expect(parseEndpoint(text, 7000)).toEqual({ address, port })
  expect(parseEndpoint(formatEndpoint(address, port), 1)).toEqual({ address, port })
})

test.each(["[::1", "[::1]:", "[::1]:0", "[db1]:7000", "db1:x", "1::2::3", "http://db1", "a b"])(
  "%j is not an endpoint",
  (text) => expect(() => parseEndpoint(text, 7000)).toThrow(`"${text}"`),
)

test("every pattern of zero groups is abbreviated as the operating system does", () => {
  for (let zeros = 0; zeros < 128; zeros++) {
    const address = ["FD00", ...Array.from({ length: 7 }, (_, at) => ((zeros >> at) & 1 ? "0000" : "00A1"))].join(":")
    expect(canonicalAddress(address)).toBe(new SocketAddress({ address, family: "ipv6" }).address)
  }
})

test("a node is found under any spelling of its address, and only on its own port", () => {
  const names = ["fd00::1", "FD00:0:0:0:0:0:0:1", "[fd00::01]:7001", "fd00::1:7001", "[fd00::1]:7000", "fd00::2", ""]
  expect(names.filter((name) => namesEndpoint(name, "fd00:0::1", 7001))).toEqual(names.slice(0, 4))
  expect(splitEndpoint("fd00::1:7001")).toEqual({ address: "fd00::1", port: 7001 })
})
