// Turns an s3:// argument, flags and environment variables into the settings of an S3 client.
import type { Command } from "commander"

export interface S3Options {
  readonly endpoint?: string
  readonly region?: string
}

export interface S3Location {
  readonly bucket: string
  /** Empty, or ends with a slash. */
  readonly prefix: string
  /** Null leaves the endpoint and the region to the profile, and then to the defaults of Amazon S3. */
  readonly endpoint: string | null
  readonly region: string | null
  /** The other variables that client-settings.ts reads, if any is set. */
  readonly variables?: Readonly<Record<string, string>>
  /** Null if the SDK is to find credentials. */
  readonly credentials: {
    readonly accessKeyId: string
    readonly secretAccessKey: string
    readonly sessionToken?: string
  } | null
}

const OTHER_VARIABLES =
  /^(AWS_((DEFAULT_)?PROFILE|CA_BUNDLE|MAX_ATTEMPTS|S3_ADDRESSING_STYLE|IGNORE_CONFIGURED_ENDPOINT_URLS)|(HTTPS?|NO)_PROXY)$/i

export function addS3Options(command: Command): Command {
  return command
    .option("--endpoint <url>", "URL of the S3 server (default: from the environment or the AWS profile, or Amazon S3)")
    .option(
      "--region <name>",
      "region of the S3 bucket (default: from the environment or the AWS profile, or us-east-1)",
    )
}

/** Like `parseLocation`, for a command with `addS3Options`. Exits on a usage error. */
export function locationOf(text: string, command: Command): S3Location {
  try {
    return parseLocation(text, command.opts(), process.env)
  } catch (error) {
    return command.error(`error: ${(error as Error).message}`)
  }
}

/** An empty variable counts as unset. Throws an Error whose message is meant for the user. */
export function parseLocation(text: string, options: S3Options, env: NodeJS.ProcessEnv): S3Location {
  const [, bucket, path = ""] = /^s3:\/\/([a-z\d][\w.-]+[a-z\d])(?:\/(\P{Cc}*))?$/iu.exec(text) ?? []
  if (bucket === undefined) throw new Error(`'${text}' is not of the form s3://bucket/prefix`)
  const prefix = path === "" || path.endsWith("/") ? path : `${path}/`
  // Some servers and proxies normalize such paths, so that a key would be listed under another name.
  if (/(^|\/)\.{0,2}\//.test(prefix)) throw new Error(`The prefix of ${text} has an empty, '.' or '..' segment`)

  const configured = env["AWS_ENDPOINT_URL_S3"] || env["AWS_ENDPOINT_URL"] || null
  const endpoint = options.endpoint ?? (env["AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"] === "true" ? null : configured)
  const region = options.region ?? (env["AWS_REGION"] || env["AWS_DEFAULT_REGION"] || null)
  checkServer(endpoint, region)
  const others = Object.entries(env).flatMap(([name, value]) =>
    value && OTHER_VARIABLES.test(name) ? [[name, value] as const] : [],
  )
  const place = {
    bucket,
    prefix,
    endpoint,
    region,
    ...(others.length > 0 ? { variables: Object.fromEntries(others) } : {}),
  }

  // A secret that was created from a file often ends with a newline.
  const accessKeyId = env["AWS_ACCESS_KEY_ID"]?.trim()
  const secretAccessKey = env["AWS_SECRET_ACCESS_KEY"]?.trim()
  const sessionToken = env["AWS_SESSION_TOKEN"]?.trim()
  if (!accessKeyId && !secretAccessKey) return { ...place, credentials: null }
  if (!accessKeyId || !secretAccessKey) throw new Error(`${text} requires AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`)
  const credentials = { accessKeyId, secretAccessKey, ...(sessionToken ? { sessionToken } : {}) }
  return { ...place, credentials }
}

export function checkServer(endpoint: string | null, region: string | null): void {
  if (endpoint !== null && !(/^https?:\/\/[^@?#]+$/i.test(endpoint) && URL.canParse(endpoint)))
    throw new Error("The S3 endpoint must be an http:// or https:// URL without a login or a query")
  if (region !== null && !/^[a-z\d-]+$/i.test(region)) throw new Error(`'${region}' is not the name of a region`)
}
