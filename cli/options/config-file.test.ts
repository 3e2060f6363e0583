import { expect, test } from "vitest"
import { settingWarnings } from "./config-file.ts"

test("the options for policies get a warning in a dialect that cannot use them", () => {
  const options = {
    authenticator: "PasswordAuthenticator",
    authorizer: "AllowAllAuthorizer",
    defaultSuperuser: true,
    passwordPolicy: "{generator_class_name: CassandraPasswordGenerator}",
  }
  expect(settingWarnings({ ...options, dialect: "cassandra-6" })).toEqual([])
  expect(settingWarnings(options)).toEqual([
    "--password-policy and --role-name-policy have no effect in the dialect cassandra-5",
  ])
})
