import { expect, test } from "vitest"
import { withoutPasswords } from "./redaction.ts"

test.each([
  '"hunter"',
  "hunter",
  "‘hunter’",
  "`hunter`",
  "'it's hunter'",
  "'a' hunter",
  "$hunter$",
  "$$a$$hunter$$",
  "'hunter",
  "a-hunter AND LOGIN = true",
  "'a'--hunter'",
  "'a'/*hunter*/",
  "/*hunter",
  "N'hunter'",
  "'a\\'hunter'",
  "= 'hunter'",
])("PASSWORD = %s", (literal) => {
  for (const start of ["ALTER ROLE u WITH PASSWORD =", "create user 'u' with hashed password"]) {
    expect(withoutPasswords(`${start} ${literal}`)).not.toContain("hunter")
  }
})

test.each([
  "CREATE ROLE u WITH PASWORD = 'hunter'",
  "CREATE USER u IDENTIFIED BY 'hunter'",
  "ALTER ROLE u 'hunter'",
  "ALTER ROLE u WITH PASSWORDhunter",
  "ALTER ROLE 'u WITH PASSWORD = 'hunter'",
  "ALTR ROLE u WITH PASWD 'hunter'",
  "ALTER ROLE u WITH 'hunter' AS PASSWORD",
  "SET PASSWORD FOR u = 'hunter'",
  "CREATE USER u/hunter",
  "CREATE ROLE u WITH OPTIONS = {'secret': 'hunter'}",
  "-- ALTER ROLE u WITH PASSWORD = 'hunter'\nLIST ROLES",
  "BEGIN BATCH ALTER ROLE u WITH PASSWORD = hunter APPLY BATCH",
  "UPDATE t SET password = 'hunter' WHERE k = 1",
  "LOGIN u 'hunter';",
  " login u hunter",
  "GRANT ALL ON ks TO u IDENTIFIED BY 'hunter'",
  "CREATE ROLE u WITH OPTIONS = {'rounds': 1, 'secret': 'hunter'}",
  `ALTER ROLE "a b" WITH PASSWORD = '''hunter'''`,
  "ALTER ROLE $$u$$ WITH PASSWORD/* a */=--b\n$$'hunter$$",
  "ALTER ROLE u WITH PASSWORD = 'a' AND PASSWORD = 'hunter'",
])("%s", (statement) => {
  expect(withoutPasswords(statement)).not.toContain("hunter")
})

test("an invalid statement keeps what precedes the password", () => {
  expect(withoutPasswords("ALTER ROLE u WITH PASSWORD = a AND LOGIN = true")).toBe("ALTER ROLE u WITH PASSWORD *******")
  expect(withoutPasswords("CREATE ROLE IF NOT EXISTS u WITH PW 'a'")).toBe("CREATE ROLE IF NOT EXISTS u WITH *******")
})

test("the word password does not cause the rest of a valid statement to be redacted", () => {
  const role = "CREATE ROLE 'password' WITH PASSWORD = 'a''b' AND SUPERUSER = true"
  expect(withoutPasswords(role)).toBe("CREATE ROLE 'password' WITH PASSWORD = ******* AND SUPERUSER = true")
  expect(withoutPasswords("/* password */ DROP TABLE t")).toBe("/* ******* */ DROP TABLE t")
  for (const text of ["SELECT password FROM t WHERE k = 'a'", "DELETE FROM t WHERE k = 'create role a password b'"]) {
    expect(withoutPasswords(text)).toBe(text)
  }
})

test("clauses after a role's options, columns named login or options, and audited logins are not redacted", () => {
  expect(withoutPasswords("ALTER ROLE u WITH OPTIONS = {'a': 1} AND ACCESS TO DATACENTERS {'dc1'}")).toContain("'dc1'")
  const texts = ["SELECT\nlogin FORM t WHERE k = 'a'", "UPDATE t SET options = {'a': 'b'} WHERE k = 1", "LOGIN FAILURE"]
  for (const text of texts) expect(withoutPasswords(text)).toBe(text)
})

test.each([
  "CREATE ROLE r WITH PASSWORD = 'hunter'",
  "ALTER ROLE r WITH OPTIONS = {'a': 'hunter'}",
  "LOGIN r 'hunter'",
])("EXPLAIN does not reveal the secret in %s", (text) => {
  expect(withoutPasswords(`EXPLAIN ${text}`)).not.toContain("hunter")
})
