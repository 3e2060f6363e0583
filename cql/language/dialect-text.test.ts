// Splitting and redaction see statements without knowing the cluster's dialect.
import { expect, test } from "vitest"
import { withoutPasswords } from "./redaction.ts"
import { splitStatements } from "./split-statements.ts"

test("a transaction is one statement", () => {
  const statements = [
    "BEGIN\nTRANSACTION SELECT r.v;\nUPDATE t SET v = 'COMMIT TRANSACTION;' WHERE k = 1; commit\n  transaction",
    "BEGIN BATCH COMMIT TRANSACTION; DELETE FROM t WHERE k = 1; APPLY BATCH",
    "USE ks",
  ]
  expect(splitStatements(statements.join(";\n") + ";")).toEqual({ statements, rest: "" })
})

test.each([
  [
    "CREATE GENERATED ROLE WITH PASSWORD = 'x' AND LOGIN = true",
    "CREATE GENERATED ROLE WITH PASSWORD = ******* AND LOGIN = true",
  ],
  ["CREATE GENERATED ROLE WITH PASWORD = 'x'", "CREATE GENERATED ROLE WITH *******"],
  ["SELECT password FROM t BYPASS CACHE", "SELECT password FROM t BYPASS CACHE"],
])("redacts %s", (text, redacted) => {
  expect(withoutPasswords(text)).toBe(redacted)
})
