import type { IncomingMessage } from "node:http"
import { expect, test } from "vitest"
import { OPEN, type SecuritySettings } from "../../node/settings/security-settings.ts"
import { consolePlace } from "../options/console-options.ts"
import { rejectionOf } from "./request-guard.ts"
import { SESSION_LIMITS, type Session, Sessions } from "./sessions.ts"
import { ROUTES } from "./console-routes.ts"

function sessionOf(role: string): Session {
  const connection = { isClosed: false, close: (): void => void (connection.isClosed = true) }
  return { role, address: "here", connection }
}

test("sessions end when idle or old", () => {
  let nowMs = 0
  const sessions = new Sessions(() => nowMs)
  const [idle, busy] = [sessions.add(sessionOf("a")), sessions.add(sessionOf("a"))]
  for (; nowMs <= SESSION_LIMITS.ageMs; nowMs += SESSION_LIMITS.idleMs) {
    sessions.use(busy, "here")
    if (nowMs > SESSION_LIMITS.idleMs) expect(() => sessions.use(idle, "here")).toThrow("has ended")
  }
  expect(() => sessions.use(busy, "here")).toThrow("has ended")
})

test("their number is bounded, and a role displaces only its own", () => {
  const { total, perRole } = SESSION_LIMITS
  const sessions = new Sessions(() => 0)
  const others = Array.from({ length: total - perRole }, (_, index) => sessionOf(String(index)))
  const many = Array.from({ length: total }, () => sessionOf("many"))
  for (const session of [...many, ...others]) sessions.add(session)
  const late = sessionOf("late")
  expect(() => sessions.add(late)).toThrow("too many")
  expect([...many, ...others, late].filter(({ connection }) => !connection.isClosed)).toEqual([
    ...many.slice(-perRole),
    ...others,
  ])
})

test("only a node with logins and TLS serves other machines", () => {
  const place = (security: object, consoleAddress?: string): unknown =>
    consolePlace(
      { console: true, consolePort: 1, ...(consoleAddress && { consoleAddress }) },
      { testing: false, adminAddress: "0.0.0.0", security: { ...OPEN, ...security } as SecuritySettings },
    )
  expect(place({})).toBe("admin port")
  expect(() => place({ hasLogins: true }, "::")).toThrow("requires TLS")
  expect(() => place({ clientEncryption: {} }, "::")).toThrow("requires logins")
  expect(() => place({ clientEncryption: { clientCertificates: "required" } })).toThrow("need certificates")
  expect(place({ hasLogins: true, clientEncryption: {} }, "::")).toEqual({ address: "::", port: 1 })
})

test.each([
  ["::ffff:127.0.0.1", "localhost:7199", true],
  ["::1", "[::1]:7199", true],
  ["192.0.2.1", "localhost:7199", false],
  ["127.0.0.1", "127.0.0.1.example.com", false],
  ["127.0.0.1", "", false],
])("the admin port serves a caller at %s under the name '%s': %s", (remoteAddress, host, isServed) => {
  const request = { headers: { host }, socket: { localAddress: "127.0.0.1", remoteAddress } } as IncomingMessage
  expect(rejectionOf(request, true, []) === null).toBe(isServed)
})

test("three wrong admin tokens end a session, also for its requests in flight", async () => {
  const connection = Object.assign(sessionOf("a").connection, { async query() {} })
  const host = { config: { security: { adminToken: "right" } }, log: { warn() {}, info() {} }, cancelOperation() {} }
  const statuses = ["a", "b", "right", "c", "right"].map((token) =>
    ROUTES.get("cancel-operation")!({ connection, host, body: { id: "x", token } } as never).then(
      () => 200,
      (error: { status: number }) => error.status,
    ),
  )
  expect(await Promise.all(statuses)).toEqual([403, 403, 200, 403, 401])
  expect(connection.isClosed).toBe(true)
})
