import { expect, test } from "vitest"
import { parsePasswordPolicy, parseRoleNamePolicy } from "./credential-policies.ts"

test.each([
  ["validator_class_name: CassandraPasswordValidator", "validator_class_name is not supported"],
  ["length_warn: 73", "from 8 to 72"],
  ["digit_warn: 7", "from 13 to 72"],
  ["digit_warn: -1", "whole number"],
])("a password policy with %s is rejected", (entry, message) => {
  expect(() => parsePasswordPolicy(`{generator_class_name: CassandraPasswordGenerator, ${entry}}`)).toThrow(message)
})

test("a policy names its generator, with or without the package", () => {
  expect(parseRoleNamePolicy("generator_class_name: org.apache.cassandra.db.guardrails.UUIDRoleNameGenerator")).toEqual(
    { minSize: 10 },
  )
  expect(() => parseRoleNamePolicy("generator_class_name: Other")).toThrow("must be UUIDRoleNameGenerator")
})
