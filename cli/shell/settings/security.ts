// Finds the login and the TLS options in the places where cqlsh looks for them.
import { readFileSync, statSync } from "node:fs"
import { dirname, join } from "node:path"
import type { ConnectionOptions as TlsOptions } from "node:tls"
import type { Arguments } from "./arguments.ts"
import type { Cqlshrc } from "./cqlshrc.ts"
import { type IniFile, expandHome, readIniFile } from "./ini-file.ts"

export interface Login {
  readonly username: string
  /** Undefined if the user must be asked. */
  readonly password: string | undefined
}

/** The order of precedence is the command line, the environment, the credentials file and cqlshrc. */
export function findLogin(args: Arguments, rc: Cqlshrc, warn: (text: string) => void): Login | undefined {
  const provider = rc.text("auth_provider", "classname") ?? "PlainTextAuthProvider"
  if (provider !== "PlainTextAuthProvider")
    throw new Error(`${rc.path}: [auth_provider] ${provider} is not supported: only PlainTextAuthProvider is`)
  if ((rc.text("authentication", "password") ?? rc.text("auth_provider", "password")) && !isPrivate(rc.path))
    warn(
      "\nWarning: Password is found in an insecure cqlshrc file. The file is owned or readable by other users on the system.\n",
    )
  if (args.password && !args.insecurePasswordWithoutWarning)
    warn(
      "\nWarning: Using a password on the command line interface can be insecure.\nRecommendation: use the credentials file to securely provide the password.\n",
    )
  const credentials = readCredentials(args, rc, warn)
  const find = (key: "username" | "password"): string | undefined =>
    args[key] ??
    process.env[`CQLSH_${key.toUpperCase()}`] ??
    credentials["plain_text_auth"]?.[key] ??
    rc.text("authentication", key) ??
    credentials[provider]?.[key] ??
    rc.text("auth_provider", key)
  const username = find("username")
  return username ? { username, password: find("password") } : undefined
}

function readCredentials(args: Arguments, rc: Cqlshrc, warn: (text: string) => void): IniFile {
  const path = expandHome(
    args.credentials ?? rc.text("authentication", "credentials") ?? join(dirname(rc.path), "credentials"),
  )
  if (args.credentials !== undefined && statSync(path, { throwIfNoEntry: false }) === undefined)
    warn(`\nWarning: Credentials file '${path}' does not exist.\n`)
  if (isPrivate(path)) return readIniFile(path)
  warn(
    `\nWarning: Credentials file '${path}' exists but is not used, because it belongs to another user or others can read it. Use chown and chmod 600.\n`,
  )
  return {}
}

/** True if the file is absent, or is accessible only to this user. Windows has no such permission bits. */
function isPrivate(path: string): boolean {
  const stats = statSync(path, { throwIfNoEntry: false })
  if (stats === undefined || process.getuid === undefined) return true
  return stats.uid === process.getuid() && (stats.mode & 0o077) === 0
}

export function tlsOptions(host: string, rc: Cqlshrc): TlsOptions {
  const isValidated = (process.env["SSL_VALIDATE"] ?? rc.text("ssl", "validate"))?.toLowerCase() !== "false"
  const certfile =
    process.env["SSL_CERTFILE"] || (rc.text("certfiles", host.toLowerCase()) ?? rc.text("ssl", "certfile"))
  if (isValidated && certfile === undefined)
    throw new Error(
      `Validation is enabled; SSL transport factory requires a valid certfile to be specified. Please provide path to the certfile in [ssl] section as 'certfile' option in ${rc.path} (or use [certfiles] section) or set SSL_CERTFILE environment variable.`,
    )
  const usercert = rc.text("ssl", "usercert")
  const isNameChecked = rc.boolean("ssl", "check_hostname") ?? false
  return {
    rejectUnauthorized: isValidated,
    ca: isValidated ? readPem("certfile", certfile) : undefined,
    cert: readPem("usercert", usercert),
    key: readPem("userkey", rc.text("ssl", "userkey") ?? usercert),
    // cqlsh verifies the chain but not the host name, and the certificates of many clusters depend on that.
    ...(isNameChecked ? {} : { checkServerIdentity: () => undefined }),
  }
}

function readPem(setting: string, path: string | undefined): Buffer | undefined {
  try {
    return path === undefined ? undefined : readFileSync(expandHome(path))
  } catch (error) {
    throw new Error(`Can't read the ${setting} '${path}': ${(error as Error).message}`)
  }
}
