// Rejects statements about roles, permissions and identities in a cluster without authentication. As with Cassandra's
// AllowAllAuthenticator and AllowAllAuthorizer, clients may run all other statements, but managing roles requires a
// login.
//
// The errors are checked in Cassandra's order: first operations that require a superuser, then unsupported options, and
// finally the missing login.
import { ERROR_CODE, InvalidRequestError, RequestError } from "../errors.ts"
import type { RoleOptions, RoleStatement } from "../language/ast-roles.ts"

const MANAGER = "org.apache.cassandra.auth.CassandraRoleManager"
/** The only role that exists in a cluster without authentication. */
const DEFAULT_SUPERUSER = "cassandra"
const UNSUPPORTED_OPTIONS: readonly (readonly [keyof RoleOptions, string])[] = [
  ["password", "PASSWORD"],
  ["hashedPassword", "HASHED_PASSWORD"],
  ["generatesPassword", "GENERATED_PASSWORD"],
  ["options", "OPTIONS"],
  ["generatesName", "GENERATED_NAME"],
]

/** Throws the RequestError with which Cassandra rejects this statement from an anonymous client. */
export function refuseRoleStatement(statement: RoleStatement): never {
  switch (statement.kind) {
    case "createRole":
      if (statement.options.superuser === true)
        throw unauthorized("Only superusers can create a role with superuser status")
      checkOptions(statement.options)
      if (statement.role === "") throw new InvalidRequestError("Role name can't be an empty string")
      break
    case "alterRole":
      if (statement.options.superuser !== null)
        throw unauthorized("Only superusers are allowed to alter superuser status")
      if (statement.options.dataCenters !== null)
        throw unauthorized("Only superusers are allowed to alter access to datacenters.")
      if (isEmpty(statement.options)) throw new InvalidRequestError("ALTER [ROLE|USER] can't be empty")
      checkOptions(statement.options)
      break
    case "dropRole":
      if (statement.role === DEFAULT_SUPERUSER)
        throw unauthorized("Only superusers can drop a role with superuser status")
      break
    default:
      break
  }
  throw unauthorized("You have to be logged in and not anonymous to perform this request")
}

function checkOptions(given: RoleOptions): void {
  const { cidrGroups } = given
  const unsupported = UNSUPPORTED_OPTIONS.find(([option]) => (given[option] ?? null) !== null)?.[1]
  if (unsupported !== undefined) throw new InvalidRequestError(`${MANAGER} doesn't support ${unsupported}`)
  if (cidrGroups !== null && cidrGroups !== "all")
    throw new InvalidRequestError(`Invalid CIDR group(s): [${cidrGroups.join(", ")}]. Available CIDR Groups are: []`)
}

function isEmpty(options: RoleOptions): boolean {
  return Object.values(options).every((value) => value === null)
}

function unauthorized(message: string): RequestError {
  return new RequestError(ERROR_CODE.unauthorized, message)
}
