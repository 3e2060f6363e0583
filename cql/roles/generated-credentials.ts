// Generates the passwords and role names of GENERATED PASSWORD and CREATE GENERATED ROLE. A generated password leaves
// the node only in the statement's result: it is never part of a statement's text or of a cached plan.
import { nativeType } from "../../data/types/type-name.ts"
import type { Buffer } from "../../runtime/pure.ts"
import { InvalidRequestError } from "../errors.ts"
import type { RoleOptions } from "../language/ast-roles.ts"
import { encodedRows, resultMetadata } from "../terms/result-metadata.ts"
import { type RoleChange, type RoleContext, changeRoles } from "./role-changes.ts"
import type { RoleRows } from "./role-lists.ts"

/** The special characters exclude the single quote, so that a password needs no escaping in CQL. */
const ALPHABETS = {
  upperCase: "ABCDEFGHIJKLMNOPQRSTUVWXYZ",
  lowerCase: "abcdefghijklmnopqrstuvwxyz",
  digits: "0123456789",
  specials: '!"#$%&()*+,-./:;<=>?@[\\]^_`{|}~',
}
export const MAX_NAME_SIZE = 32
const NAME_OPTIONS = ["name_prefix", "name_suffix", "name_size"]

/** A password's length, and the least number of characters from each alphabet. */
export type PasswordPolicy = Readonly<Record<"length" | keyof typeof ALPHABETS, number>>

export interface RoleNamePolicy {
  readonly minSize: number
}

/** A policy is absent if its generator is not configured. */
export interface CredentialPolicies {
  readonly passwordPolicy?: PasswordPolicy | undefined
  readonly roleNamePolicy?: RoleNamePolicy | undefined
}

/** A cryptographically secure source, except in simulations. */
interface Random {
  below(bound: number): number
  bytes(count: number): Buffer
}

export interface Generated {
  /** The statement with the generated values filled in. */
  readonly statement: RoleChange
  /** The result that reports the values, or null if nothing was generated. */
  readonly result: RoleRows | null
}

/** Throws a RequestError if a statement that generates values is unauthorized or invalid, or lacks its policy. */
export function generateCredentials(
  given: RoleChange,
  context: RoleContext,
  { passwordPolicy, roleNamePolicy }: CredentialPolicies,
  random: Random,
): Generated {
  if (given.kind !== "createRole" && given.kind !== "alterRole") return { statement: given, result: null }
  const { generatesName = false, generatesPassword = false } = given.options
  // The name generator consumes OPTIONS, which is otherwise unsupported.
  const options = generatesName && roleNamePolicy !== undefined ? { ...given.options, options: null } : given.options
  if ((!generatesName && !generatesPassword) || changeRoles({ ...given, options }, context) === context.roles)
    return { statement: given, result: null }
  const role = generatesName ? generateName(roleNamePolicy, given.options, random) : given.role
  const password = generatesPassword ? generatePassword(passwordPolicy, random) : options.password
  const values = {
    ...(generatesPassword && password !== null ? { generated_password: password } : {}),
    ...(generatesName ? { generated_role_name: role } : {}),
  }
  const columns = Object.keys(values).map((name) => ({
    keyspace: "system_auth",
    table: name,
    name,
    type: nativeType("text"),
  }))
  return {
    statement: { ...given, role, options: { ...options, password } },
    result: encodedRows(resultMetadata(columns), [Object.values(values)]),
  }
}

function generatePassword(policy: PasswordPolicy | undefined, random: Random): string {
  if (policy === undefined) throw missingPolicy("password_policy", "passwords")
  const characters: string[] = []
  const insert = (alphabet: string, count: number): void => {
    for (let added = 0; added < count; added++)
      characters.splice(random.below(characters.length + 1), 0, alphabet.charAt(random.below(alphabet.length)))
  }
  for (const [name, alphabet] of Object.entries(ALPHABETS)) insert(alphabet, policy[name as keyof typeof ALPHABETS])
  insert(Object.values(ALPHABETS).join(""), policy.length - characters.length)
  return characters.join("")
}

function generateName(policy: RoleNamePolicy | undefined, { options }: RoleOptions, random: Random): string {
  if (policy === undefined) throw missingPolicy("role_name_policy", "role names")
  const given = new Map(options?.map(({ key, value }) => [key, value]))
  if ([...given.keys()].some((key) => !NAME_OPTIONS.includes(key)))
    throw new InvalidRequestError(`The OPTIONS of a generated role are ${NAME_OPTIONS.join(", ")}`)
  const size = Number(given.get("name_size") ?? MAX_NAME_SIZE)
  if (!Number.isInteger(size) || size < policy.minSize || size > MAX_NAME_SIZE)
    throw new InvalidRequestError(`name_size must be a whole number from ${policy.minSize} to ${MAX_NAME_SIZE}`)
  // A leading letter makes the name an identifier that needs no quotes.
  const digits = "abcdef".charAt(random.below(6)) + random.bytes(MAX_NAME_SIZE / 2).toString("hex")
  return `${given.get("name_prefix") ?? ""}${digits.slice(0, size)}${given.get("name_suffix") ?? ""}`
}

function missingPolicy(setting: string, values: string): InvalidRequestError {
  return new InvalidRequestError(
    `You have to enable ${setting} and its generator_class_name property in cassandra.yaml to be able to generate ${values}.`,
  )
}
