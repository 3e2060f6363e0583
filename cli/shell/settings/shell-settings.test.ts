import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { afterAll, afterEach, expect, test, vi } from "vitest"
import type { ConnectionOptions } from "../../client/connection.ts"
import { parseArguments } from "./arguments.ts"
import { Cqlshrc } from "./cqlshrc.ts"
import { connectionOptions } from "./shell-settings.ts"

const folder = mkdtempSync(join(tmpdir(), "belvedere-"))
afterAll(() => rmSync(folder, { recursive: true, force: true }))
afterEach(() => void vi.unstubAllEnvs())

function optionsOf(args: string[], cqlshrc = ""): ConnectionOptions {
  writeFileSync(join(folder, "cqlshrc"), cqlshrc)
  return connectionOptions(parseArguments(args), new Cqlshrc(join(folder, "cqlshrc"), expect.unreachable))
}

test.each([
  [["db"], "db", 9042],
  [["db:9142"], "db", 9142],
  [["::1", "9142"], "::1", 9142],
  [["[fd00::1]:9142"], "fd00::1", 9142],
])("%j names a host and port", (args, host, port) => {
  expect(optionsOf(args)).toMatchObject({ host, port })
})

test("arguments override the environment, which overrides cqlshrc", () => {
  const cqlshrc = "\uFEFF[connection]\r\nHostName: file\r\nport = 1\r\nrequest_timeout = 7\r\n"
  expect(optionsOf([], cqlshrc)).toMatchObject({ host: "file", port: 1, requestTimeoutMs: 7000 })
  vi.stubEnv("CQLSH_HOST", "variable")
  expect(optionsOf(["--request=3"], cqlshrc)).toMatchObject({ host: "variable", port: 1, requestTimeoutMs: 3000 })
  expect(optionsOf(["argument", "2"], cqlshrc)).toMatchObject({ host: "argument", port: 2 })
})

test("an option's value is never taken for an option", () => {
  expect(parseArguments(["-u=a", "-p", "--user", "-e", "-v"])).toMatchObject({
    username: "a",
    password: "--user",
    execute: "-v",
  })
})

test.each([
  [["db", "x"], "", "'x' is not a valid port number."],
  [["--connect-timeout", "soon"], "", '"soon" is not a valid connect timeout.'],
  [["--ssl"], "", "requires a valid certfile"],
  [[], "[connection]\nssl = maybe", "[connection] ssl must be true or false"],
  [[], "\nport = 1", "cqlshrc:2: expected a [section]"],
])("%j with %j is refused", (args, cqlshrc, message) => {
  expect(() => optionsOf(args, cqlshrc)).toThrow(message)
})
