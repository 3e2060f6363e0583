// The options that say how to reach the source (--from…) and the target (--to…).
import { readFileSync } from "node:fs"
import type { ConnectionOptions as TlsOptions } from "node:tls"
import { type Command, Option } from "commander"
import { parseEndpoint } from "../../runtime/endpoint.ts"
import type { ConnectionOptions } from "../client/connection.ts"
import type { Side } from "./session.ts"

export const FLAG_PREFIX = { source: "from", target: "to" } as const
const DEFAULT_PORT = 9042
const CONNECT_TIMEOUT_MS = 10_000
const REQUEST_TIMEOUT_MS = 60_000

export function addEndpointOptions(command: Command, side: Side): void {
  const prefix = FLAG_PREFIX[side]
  const password = new Option(`--${prefix}-password <password>`, "that role's password")
  command
    .option(`--${prefix}-user <role>`, `log in to the ${side} with this role`)
    .addOption(password.env(`BELVEDERE_${prefix.toUpperCase()}_PASSWORD`))
    .option(`--${prefix}-ssl`, `connect to the ${side} with TLS; the next four options imply it`)
    .option(`--${prefix}-ca <file>`, "PEM certificates to trust, instead of the well-known authorities")
    .option(`--${prefix}-cert <file>`, "PEM client certificate")
    .option(`--${prefix}-key <file>`, "PEM key of the client certificate, if it is not in the same file")
    .option(`--${prefix}-skip-host-check`, "accept a trusted certificate that names another host")
}

/** `options` are the parsed options of the command. */
export function connectionOptions(options: Readonly<Record<string, unknown>>, side: Side): ConnectionOptions {
  const prefix = FLAG_PREFIX[side]
  const text = (suffix: string): string | undefined => options[prefix + suffix] as string | undefined
  const [username, password] = [text("User"), text("Password")]
  if (username !== undefined && password === undefined)
    throw new Error(`--${prefix}-user requires --${prefix}-password or BELVEDERE_${prefix.toUpperCase()}_PASSWORD`)
  const file = (suffix: string): Buffer | undefined => {
    const path = text(suffix)
    try {
      return path === undefined ? undefined : readFileSync(path)
    } catch (error) {
      throw new Error(`Cannot read --${prefix}-${suffix.toLowerCase()}: ${(error as Error).message}`)
    }
  }
  const [ca, cert, key] = [file("Ca"), file("Cert"), file("Key")]
  if (key !== undefined && cert === undefined) throw new Error(`--${prefix}-key requires --${prefix}-cert`)
  const tls: TlsOptions = {
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert, key: key ?? cert }),
    ...(options[`${prefix}SkipHostCheck`] === true ? { checkServerIdentity: () => undefined } : {}),
  }
  const { address: host, port } = parseEndpoint(text("") as string, DEFAULT_PORT)
  return {
    host,
    port,
    credentials: username === undefined || password === undefined ? undefined : { username, password },
    tls: options[`${prefix}Ssl`] === true || Object.keys(tls).length > 0 ? tls : undefined,
    connectTimeoutMs: CONNECT_TIMEOUT_MS,
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
  }
}
