// Finds the route of a request, reads its body and calls the handler.
import type { IncomingMessage } from "node:http"
import { ControlError, type ControlParts, type Route } from "./route.ts"

export const MAX_BODY_BYTES = 1024 * 1024

/** Resolves with the response of the first route that matches. Rejects with a ControlError if the request is bad. */
export async function dispatch(
  routes: readonly Route[],
  parts: ControlParts,
  request: IncomingMessage,
  signal: AbortSignal,
): Promise<object> {
  const { url, segments } = parseTarget(request.url ?? "/")
  const matching = routes.filter(({ path }) => matches(path, segments))
  const route = matching.find(({ method }) => method === request.method)
  if (route === undefined) throw noRoute(routes, matching, url.pathname)
  const parameters: Record<string, string> = {}
  for (const [index, part] of route.path.split("/").entries())
    if (part.startsWith("{")) parameters[part.slice(1, -1)] = segments[index] as string
  const body = route.ignoresBody === true ? undefined : await readJson(request)
  return route.handle({ ...parts, url, parameters, body, signal })
}

function parseTarget(target: string): { url: URL; segments: string[] } {
  try {
    const url = new URL(target, "http://localhost")
    return { url, segments: url.pathname.split("/").map(decodeURIComponent) }
  } catch {
    throw new ControlError(400, "the path is not a valid percent-encoded URL path")
  }
}

function matches(path: string, segments: readonly string[]): boolean {
  const parts = path.split("/")
  return (
    parts.length === segments.length && parts.every((part, index) => part.startsWith("{") || part === segments[index])
  )
}

function noRoute(routes: readonly Route[], matching: readonly Route[], path: string): ControlError {
  if (path.startsWith("/v1/") && matching.length > 0)
    return new ControlError(405, `${path} accepts ${matching.map(({ method }) => method).join(" and ")}`)
  const known = [...new Set(routes.map((route) => route.path).filter((each) => each.startsWith("/v1/")))].join(", ")
  return new ControlError(404, `known paths: ${known}`)
}

export async function readJson(request: IncomingMessage): Promise<unknown> {
  const chunks: Buffer[] = []
  let sizeBytes = 0
  // Read an oversized body to its end without keeping it: a client that is still sending would miss the response.
  for await (const chunk of request as AsyncIterable<Buffer>) {
    sizeBytes += chunk.length
    if (sizeBytes <= MAX_BODY_BYTES) chunks.push(chunk)
  }
  if (sizeBytes > MAX_BODY_BYTES) throw new ControlError(413, `the body is larger than ${MAX_BODY_BYTES} bytes`)
  if (sizeBytes === 0) return undefined
  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(Buffer.concat(chunks)))
  } catch (error) {
    throw new ControlError(400, `the body is not valid JSON: ${(error as Error).message}`)
  }
}
