import { expect, test } from "vitest"
import { looksSecret } from "../../../node/recording/secret-columns.ts"
import type { Request } from "./history.ts"
import { Secrets } from "./secrets.ts"

const LOGIN = { values: ['"made-up-phrase"'], boundColumns: ["card"], secretColumns: ["card"] } as unknown as Request
const secrets = new Secrets()
secrets.learn([LOGIN])

test("names are judged by their words", () => {
  const secret = ["password_hash", "apiKey", "X-API-KEY", "refresh_token", "userPin", "pin2", "card_number"]
  expect([...secret, "shipping", "author", "passenger", "key"].filter(looksSecret)).toEqual(secret)
})

test.each([
  ['id = 1, card = "a, b = c", day = [1, 2]', "id = 1, card = *******, day = [1, 2]"],
  [`name = "${"x".repeat(39)}...#0123456789ab, card = 12`, `name = "${"x".repeat(39)}...#0123456789ab, card = *******`],
  ['copy = "made-up-phrase"', "copy = *******"],
])("the key %s", (key, shown) => expect(secrets.key(key)).toBe(shown))

test("comments and a literal that was cut are hidden", () => {
  const statement = `INSERT /* it's 12 */ INTO "t 1" (id, card) VALUES (0x1f, $$cut here`
  expect(secrets.statement({ ...LOGIN, statement })).toBe(`INSERT   INTO "t 1" (id, card) VALUES ('*******', '*******'`)
})

test("command lines lose secret options, passwords in URLs and known values", () => {
  const words = ["mvn", "-Ddb.password=a b", "--token", "abc", "db://ann:abc@localhost", "echo made-up-phrase", "-Dn=1"]
  expect(secrets.words(words).join(" ")).toBe(
    "mvn -Ddb.password=******* --token ******* db://ann:*******@localhost echo ******* -Dn=1",
  )
  expect(new Secrets(true).words(words)).toEqual(words)
})

test.each([
  [["sh", "-c", "app --password hunter22"], "sh -c app --password *******"],
  [["cqlsh", "-u", "a", "-p", "hunter22"], "cqlsh -u a -p *******"],
  [["db://app:S3cretPassw0rdLo...#0123456789ab"], "db://app:*******...#0123456789ab"],
  [["curl", "-H", "Authorization: Bearer abc"], "curl -H Authorization: *******"],
])("the command %j loses its secret", (words, shown) => expect(secrets.words(words).join(" ")).toBe(shown))

test("a command without a secret can be replayed", () => {
  const words = [
    "pytest",
    "-p",
    "x",
    "test_auth.py::test_login",
    ":auth-service:test",
    "--no-auth",
    "tests/",
    "--tokens=4",
  ]
  expect(secrets.words(words)).toEqual(words)
})
