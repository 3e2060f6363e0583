// Completes a location with the settings of its profile in ~/.aws/config, and turns it into the SDK's configuration.
// Flags override variables, which override the profile.
import { readFile } from "node:fs/promises"
import { Agent as HttpAgent } from "node:http"
import { Agent as HttpsAgent } from "node:https"
import { getCACertificates } from "node:tls"
import type { S3ClientConfig } from "@aws-sdk/client-s3"
import { type S3Location, checkServer } from "./location.ts"

export const SOCKET_TIMEOUT_MS = 60_000
const LOOPBACK_HOST = /^(localhost|127(\.\d+){3}|\[::1\])$/

export interface ClientSettings {
  readonly config: S3ClientConfig
  /** The server's name in messages. */
  readonly server: string
  readonly maxAttempts: number
}

export async function clientSettings(location: S3Location): Promise<ClientSettings> {
  const { variables = {}, credentials } = location
  const sections = await (await import("@smithy/core/config")).parseKnownFiles({})
  const name = variables["AWS_PROFILE"] ?? variables["AWS_DEFAULT_PROFILE"]
  // The SDK would go on to other credentials, such as the machine's.
  if (name !== undefined && !(name in sections) && credentials === null)
    throw new Error(`The AWS profile '${name}' does not exist`)
  const profile = sections[name ?? "default"] ?? {}
  const setting = (key: string): string | undefined => variables[`AWS_${key.toUpperCase()}`] ?? profile[key]

  const configured = sections[`services.${profile["services"]}`]?.["s3.endpoint_url"] ?? profile["endpoint_url"] ?? null
  const endpoint = location.endpoint ?? (setting("ignore_configured_endpoint_urls") === "true" ? null : configured)
  const region = location.region ?? profile["region"] ?? "us-east-1"
  checkServer(endpoint, region)
  const style = variables["AWS_S3_ADDRESSING_STYLE"] ?? profile["s3.addressing_style"] ?? "auto"
  if (!["auto", "path", "virtual"].includes(style))
    throw new Error(`The S3 addressing style must be auto, path or virtual, not '${style}'`)
  const attempts = setting("max_attempts")
  if (attempts !== undefined && !/^[1-9]\d*$/.test(attempts))
    throw new Error(`AWS_MAX_ATTEMPTS or max_attempts must be a whole number from 1, not '${attempts}'`)

  const isLocal = endpoint !== null && LOOPBACK_HOST.test(new URL(endpoint).hostname)
  const agent = { keepAlive: true, ...(isLocal ? {} : { proxyEnv: variables }) }
  // The agent's own error would print the URL with its password.
  for (const [variable, url] of Object.entries(agent.proxyEnv ?? {}))
    if (/^https?_proxy$/i.test(variable) && (!URL.canParse(url) || /[\r\n]/.test(url)))
      throw new Error(`${variable} is not a valid URL`)
  const bundle = setting("ca_bundle")
  const config: S3ClientConfig = {
    ...(endpoint === null ? { followRegionRedirects: true } : { endpoint }),
    ...(name === undefined ? {} : { profile: name }),
    ...(credentials === null ? {} : { credentials: { ...credentials } }),
    forcePathStyle: style === "auto" ? endpoint !== null : style === "path",
    // With these two given, the SDK queries an instance metadata service only as the last source of credentials.
    region,
    defaultsMode: "standard",
    // retries.ts repeats requests.
    maxAttempts: 1,
    requestHandler: {
      connectionTimeout: 10_000,
      socketTimeout: SOCKET_TIMEOUT_MS,
      // Given options in place of agents, the SDK would ignore them for large uploads.
      httpAgent: new HttpAgent(agent),
      httpsAgent: new HttpsAgent(bundle === undefined ? agent : { ...agent, ca: await authorities(bundle) }),
    },
    // Many compatible servers reject the SDK's newer checksums. Uploads carry Content-MD5 instead.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
  }
  return { config, server: endpoint ?? `Amazon S3 in ${region}`, maxAttempts: Number(attempts ?? Infinity) }
}

/** The default authorities stay trusted, because credentials may come from a public service. */
async function authorities(path: string): Promise<string[]> {
  const text = await readFile(path, "utf8").catch((cause: Error) => {
    throw new Error(`Cannot read the CA bundle for S3: ${cause.message}`, { cause })
  })
  if (!text.includes("CERTIFICATE-----")) throw new Error(`The CA bundle ${path} has no PEM certificate`)
  return [...getCACertificates(), text]
}
