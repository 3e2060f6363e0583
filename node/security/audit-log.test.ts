import { mkdtempSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, test } from "vitest"
import type { AuditCategory, AuditTarget } from "../../cql/audit-subject.ts"
import { withoutPasswords } from "../../cql/language/redaction.ts"
import { type AuditEntry, AuditLog } from "./audit-log.ts"

test("logs one unforgeable line for each request in the enabled categories, without passwords", () => {
  const directory = mkdtempSync(join(tmpdir(), "audit-"))
  const path = join(directory, "audit.log")
  const log = new AuditLog(path, { categories: ["AUTH", "DCL"] }, () => 1000, { error: (line) => expect.fail(line) })
  const audit = (category: AuditCategory, client: AuditEntry["client"] & AuditTarget, operation: string): void =>
    log.record({ type: "T", category, client, targets: [client], operation })
  const client = { role: "app", remote: "[::1]:5000", keyspace: null }
  audit("AUTH", { ...client, role: "x\n|user:cassandra" }, "LOGIN FAILURE")
  audit("QUERY", client, "SELECT 1")
  audit("DCL", { ...client, keyspace: "ks" }, "ALTER ROLE app\nWITH PASSWORD = 'it''s secret' AND LOGIN = true")
  // Neither the word "password" in a comment nor padding hides a statement from the log.
  audit("DCL", client, `/* password ' */ -- \n${" ".repeat(20_000)}DROP ROLE admin`)
  log.close()
  expect(readFileSync(path, "utf8")).toBe(
    "user:x user:cassandra|source:/[::1]|port:5000|timestamp:1000|type:T|category:AUTH|operation:LOGIN FAILURE\n" +
      "user:app|source:/[::1]|port:5000|timestamp:1000|type:T|category:DCL|ks:ks|operation:ALTER ROLE app WITH PASSWORD = ******* AND LOGIN = true\n" +
      "user:app|source:/[::1]|port:5000|timestamp:1000|type:T|category:DCL|operation:DROP ROLE admin\n",
  )
  rmSync(directory, { recursive: true })
})

test.each([
  "ALTER ROLE \"it's\" WITH PASSWORD /* ' */ = $$secret$$",
  "ALTER ROLE u WITH PASSWORD = 'secret",
  "CREATE USER u WITH PASSWORD 'secret'",
  "ALTER ROLE u WITH HASHED PASSWORD = 'secret'",
  "create role u with login=true and password='secret'",
])("%s", (statement) => {
  expect(withoutPasswords(statement)).not.toContain("secret")
})
