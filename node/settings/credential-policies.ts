// Parses password_policy and role_name_policy, which have the keys of cassandra.yaml, written as YAML on one line. Only
// their generators are supported. A validator's keys are rejected, because they promise checks that would not happen.
import { MAX_NAME_SIZE, type PasswordPolicy, type RoleNamePolicy } from "../../cql/roles/generated-credentials.ts"
import { MAX_PASSWORD_BYTES } from "../../cql/roles/password-rules.ts"
import { parseYaml } from "./parse-yaml.ts"
import { sectionOf, textOf } from "./yaml-values.ts"

const PACKAGE = "org.apache.cassandra.db.guardrails."
const MIN_PASSWORD_LENGTH = 8
const MIN_NAME_SIZE = 10

export function parsePasswordPolicy(text: string): PasswordPolicy {
  const defaults = { length_warn: 12, upper_case_warn: 2, lower_case_warn: 2, digit_warn: 2, special_warn: 2 }
  const {
    length_warn: length,
    upper_case_warn: upperCase,
    lower_case_warn: lowerCase,
    digit_warn: digits,
    special_warn: specials,
  } = parsePolicy(text, "password_policy", "CassandraPasswordGenerator", defaults)
  const minLength = Math.max(MIN_PASSWORD_LENGTH, upperCase + lowerCase + digits + specials)
  if (length < minLength || length > MAX_PASSWORD_BYTES)
    throw new Error(`password_policy: length_warn must be from ${minLength} to ${MAX_PASSWORD_BYTES}`)
  return { length, upperCase, lowerCase, digits, specials }
}

export function parseRoleNamePolicy(text: string): RoleNamePolicy {
  const defaults = { min_generated_name_size: MIN_NAME_SIZE }
  const minSize = parsePolicy(text, "role_name_policy", "UUIDRoleNameGenerator", defaults).min_generated_name_size
  if (minSize < MIN_NAME_SIZE || minSize > MAX_NAME_SIZE)
    throw new Error(`role_name_policy: min_generated_name_size must be from ${MIN_NAME_SIZE} to ${MAX_NAME_SIZE}`)
  return { minSize }
}

function parsePolicy<Key extends string>(
  text: string,
  setting: string,
  generator: string,
  defaults: Record<Key, number>,
): Record<Key, number> {
  const { generator_class_name: name, ...given } = sectionOf(parseYaml(text), setting)
  const numbers = { ...defaults }
  for (const [key, value] of Object.entries(given)) {
    if (!Object.hasOwn(defaults, key))
      throw new Error(
        `${setting}: ${key} is not supported; use only generator_class_name, ${Object.keys(defaults).join(", ")}`,
      )
    if (!/^\d+$/.test(textOf(value, setting))) throw new Error(`${setting}: ${key} must be a whole number`)
    numbers[key as Key] = Number(value)
  }
  if (name !== generator && name !== PACKAGE + generator)
    throw new Error(`${setting}: generator_class_name must be ${generator}`)
  return numbers
}
