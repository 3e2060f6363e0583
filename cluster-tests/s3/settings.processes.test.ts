// The S3 client's credentials, certificates and retries, against small servers on loopback. Commands inherit no
// variable, and instance metadata is switched off.
import { execFile } from "node:child_process"
import { once } from "node:events"
import { mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { type IncomingMessage, type ServerResponse, createServer } from "node:http"
import { createServer as createTlsServer } from "node:https"
import type { AddressInfo } from "node:net"
import { buffer } from "node:stream/consumers"
import { promisify } from "node:util"
import { afterAll, expect, onTestFinished, test, vi } from "vitest"
import { parseLocation } from "../../cli/backup/s3/location.ts"
import { clientSettings } from "../../cli/backup/s3/client-settings.ts"
import { openStore } from "../../cli/backup/s3/s3-store.ts"
import { makeCertificates } from "../../runtime/testdata/certificates.ts"
import { LAUNCHER } from "../processes/launcher.ts"
import { refuse } from "./server.ts"

const KEYS = { AWS_ACCESS_KEY_ID: "from-variables", AWS_SECRET_ACCESS_KEY: "secret" }
const TEMPORARY = { SecretAccessKey: "secret", Token: "t", SessionToken: "t", Expiration: "2200-01-01T00:00:00Z" }
const files = makeCertificates()
for (const name of ["AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"]) vi.stubEnv(name, files.path("none"))
afterAll(() => {
  vi.unstubAllEnvs()
  files.remove()
})

type Handler = (request: IncomingMessage, body: Buffer, response: ServerResponse) => unknown

/** Resolves with the server's URL. */
async function serve(scheme: "http" | "https", handle: Handler): Promise<string> {
  const pem = readFileSync(files.server)
  const listener = (request: IncomingMessage, response: ServerResponse): void =>
    void buffer(request).then((body) => handle(request, body, response))
  const server = scheme === "http" ? createServer(listener) : createTlsServer({ key: pem, cert: pem }, listener)
  await once(server.listen(0, "127.0.0.1"), "listening")
  onTestFinished(() => server.close().closeAllConnections())
  return `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`
}

function xml(fields: object): string {
  const element = ([name, value]: [string, object | string]): string =>
    `<${name}>${typeof value === "string" ? value : xml(value)}</${name}>`
  return Object.entries(fields).map(element).join("")
}

/** Issues credentials, and rejects S3 requests with an error that names their key, region and URL. */
const echo: Handler = ({ url = "", headers }, body, response) => {
  if (url === "/role") return response.end(JSON.stringify({ AccessKeyId: "from-container", ...TEMPORARY }))
  const result = { AssumeRoleWithWebIdentityResult: { Credentials: { AccessKeyId: "from-token", ...TEMPORARY } } }
  if (body.includes("WebIdentityToken=a-token")) return response.end(xml({ AssumeRoleWithWebIdentityResponse: result }))
  const [, key, region] = /Credential=(.+?)\/\d+\/(.+?)\//.exec(headers.authorization ?? "") ?? []
  const message = `${key} ${region} ${url.split("?")[0]}`
  return response.writeHead(403).end(xml({ Error: { Code: "AccessDenied", Message: message } }))
}

/** Resolves with what `backups list` prints to standard error. */
async function errorOf(variables: NodeJS.ProcessEnv): Promise<string> {
  const env = { HOME: files.path(""), AWS_EC2_METADATA_DISABLED: "true", ...variables }
  const running = promisify(execFile)(process.execPath, [LAUNCHER, "backups", "list", "s3://data"], { env })
  return (await running.catch((error: { stderr: string }) => error)).stderr
}

test("credentials come from a web identity token or a container's role, over a private certificate", async () => {
  const server = { AWS_ENDPOINT_URL: await serve("https", echo) }
  expect(await errorOf({ ...server, ...KEYS })).toContain("Name the authority in AWS_CA_BUNDLE")
  const trusted = { ...server, AWS_CA_BUNDLE: files.authority }
  expect(await errorOf(trusted)).toContain("a profile or a role")
  writeFileSync(files.path("token"), "a-token")
  const identity = { AWS_WEB_IDENTITY_TOKEN_FILE: files.path("token"), AWS_ROLE_ARN: "arn:aws:iam::1:role/backup" }
  expect(await errorOf({ ...trusted, ...identity })).toContain("from-token us-east-1 /data")
  const container = { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${await serve("http", echo)}/role` }
  expect(await errorOf({ ...trusted, ...container })).toContain("from-container us-east-1 /data")
})

test("a role's expired token is replaced, and an expired token that cannot be replaced is reported", async () => {
  let issued = 0
  const url = await serve("http", (request, body, response) => {
    if (request.url === "/role") return response.end(JSON.stringify({ AccessKeyId: `key${++issued}`, ...TEMPORARY }))
    return request.headers.authorization?.includes("key2/")
      ? echo(request, body, response)
      : refuse(response, 400, "ExpiredToken")
  })
  const server = { AWS_ENDPOINT_URL: url }
  expect(await errorOf({ ...server, AWS_CONTAINER_CREDENTIALS_FULL_URI: `${url}/role` })).toContain("key2 us-east-1")
  expect(await errorOf({ ...server, ...KEYS })).toMatch(/^[^\n]*ExpiredToken[^\n]*\n$/)
})

test("a profile gives the settings that no variable does", async () => {
  const url = await serve("https", echo)
  mkdirSync(files.path(".aws"))
  writeFileSync(files.path(".aws/credentials"), "[own]\naws_access_key_id = from-profile\naws_secret_access_key = s\n")
  writeFileSync(
    files.path(".aws/config"),
    `[profile own]\nregion = here\nendpoint_url = ${url}\nca_bundle = ${files.authority}\n`,
  )
  // If the profile's endpoint were ignored, this proxy would keep the request on this machine.
  const own = { AWS_PROFILE: "own", HTTPS_PROXY: await serve("http", echo) }
  expect(await errorOf(own)).toContain("from-profile here /data")
  expect(await errorOf({ ...own, ...KEYS, AWS_REGION: "there" })).toContain("from-variables there /data")
  expect(await errorOf({ AWS_PROFILE: "absent", AWS_ENDPOINT_URL: url })).toContain("'absent' does not exist")
})

test("requests go through a proxy, with the bucket in the host name if asked", async () => {
  const proxy = await serve("http", echo)
  const server = { AWS_ENDPOINT_URL: proxy.replace("127.0.0.1", "s3.localhost"), AWS_S3_ADDRESSING_STYLE: "virtual" }
  expect(await errorOf({ ...KEYS, ...server, HTTP_PROXY: proxy })).toContain("us-east-1 http://data.s3.localhost:")
})

test("every kind of request survives a lost reply", async () => {
  const parts = new Map<string, Buffer>()
  const seen = new Set<string>()
  const endpoint = await serve("https", ({ method, url = "" }, body, response) => {
    const isRepeated = seen.has(`${method} ${url}`)
    seen.add(`${method} ${url}`)
    if (url.includes("partNumber")) parts.set(url, body)
    if (!isRepeated && method !== "GET") return response.destroy()
    if (!isRepeated) return response.writeHead(200, { "content-length": 99 }).write("<", () => response.destroy())
    if (method === "POST" && url.includes("uploadId")) return refuse(response, 404, "NoSuchUpload")
    if (method === "GET" && url.startsWith("/data/large")) return response.end(Buffer.concat([...parts.values()]))
    const entry = { Key: "large", UploadId: "1" }
    return response.setHeader("etag", "tag").end(xml({ Result: { UploadId: "1", Contents: entry, Upload: entry } }))
  })
  const store = await openStore(parseLocation("s3://data", { endpoint }, { ...KEYS, AWS_CA_BUNDLE: files.authority }))
  const large = Buffer.alloc(9 << 20, "abc")
  await store.put("small", Buffer.from("x"))
  await store.put("large", large)
  expect(await Array.fromAsync(store.list(""), ({ key }) => key)).toEqual(["large"])
  for await (const upload of store.uploads()) await upload.abort()
  await store.delete(["small"])
  expect(seen.size).toBe(10)
  // This upload is gone too, but its object has other content.
  await expect(store.put("other", large)).rejects.toThrow("NoSuchUpload")
})

test("an invalid proxy is named without its password", async () => {
  const location = { endpoint: null, region: null, variables: { HTTPS_PROXY: "http://user:pa#ss@127.0.0.1:1" } }
  await expect(clientSettings(location)).rejects.toThrow(/^HTTPS_PROXY is not a valid URL$/)
})
