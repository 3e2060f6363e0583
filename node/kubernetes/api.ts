// A pod's access to its environment and, through its service account, to the Kubernetes API.
import { readFileSync } from "node:fs"
import type { IncomingMessage } from "node:http"
import { request } from "node:https"
import { text } from "node:stream/consumers"

const ACCOUNT_DIRECTORY = "/var/run/secrets/kubernetes.io/serviceaccount"
const TIMEOUT_MS = 10_000

/** The fields of pods, nodes, ConfigMaps and StatefulSets that the chart's programs read. */
export interface ApiObject {
  readonly metadata: {
    readonly labels?: Readonly<Record<string, string>>
    readonly annotations?: Readonly<Record<string, string>>
  }
  readonly spec?: { readonly nodeName?: string; readonly replicas?: number }
  readonly data?: Readonly<Record<string, string>>
}

export class NotFoundError extends Error {}

/** Returns an environment variable that the chart sets. */
export function variable(name: string): string {
  const value = process.env[name]
  if (value === undefined) throw new Error(`${name} is not set: this program runs in the pods of the Helm chart`)
  return value
}

export function ownNamespace(): string {
  return accountFile("namespace")
}

/** Reads an object, or applies a JSON merge patch to it. */
export async function callApi(path: string, patch?: object): Promise<ApiObject> {
  const options = {
    host: variable("KUBERNETES_SERVICE_HOST"),
    port: variable("KUBERNETES_SERVICE_PORT"),
    path,
    method: patch === undefined ? "GET" : "PATCH",
    ca: accountFile("ca.crt"),
    headers: { authorization: `Bearer ${accountFile("token")}`, "content-type": "application/merge-patch+json" },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(options, resolve)
      .on("error", (error) => reject(new Error(`The Kubernetes API does not respond: ${error.message}`)))
      .end(JSON.stringify(patch))
  })
  const body = await text(response)
  if (response.statusCode === 200) return JSON.parse(body) as ApiObject
  const message = `The Kubernetes API rejects ${options.method} ${path}: ${body.trim()}`
  throw response.statusCode === 404 ? new NotFoundError(message) : new Error(message)
}

function accountFile(name: string): string {
  return readFileSync(`${ACCOUNT_DIRECTORY}/${name}`, "utf8").trim()
}
