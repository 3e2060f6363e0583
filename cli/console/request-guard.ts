// Keeps other machines out of the unencrypted console, and other sites' pages out of any console.
import type { IncomingMessage } from "node:http"
import { isIP } from "node:net"
import { TLSSocket } from "node:tls"
import { isLoopbackAddress } from "../../runtime/endpoint.ts"
import { SESSION_HEADER } from "./health-types.ts"

/**
 * Returns the reason for rejecting the request, or null. `hostNames` are those in the node's options.
 *
 * A proxy sends any `Host`, so with a `publicOrigin` that header is not checked. Another site that points its name at the
 * node then gets the page's files, but no data: browsers send its origin with every POST.
 */
export function rejectionOf(
  request: IncomingMessage,
  isFile: boolean,
  hostNames: readonly string[],
  publicOrigin?: string,
): string | null {
  const { headers, socket } = request
  const directRejection = directRejectionOf(request, hostNames)
  if (directRejection !== null && publicOrigin === undefined) return directRejection
  const ownOrigin = `${socket instanceof TLSSocket ? "https" : "http"}://${headers.host}`
  const origins = [undefined, publicOrigin, ...(directRejection === null ? [ownOrigin] : [])]
  // Another site can send this header only after a CORS preflight, which is never granted.
  if (origins.includes(headers.origin) && (isFile || headers[SESSION_HEADER] !== undefined)) return null
  const remedy = publicOrigin === undefined ? "a proxy needs --console-origin" : `open the console at ${publicOrigin}`
  return `requests from other web origins are not allowed: ${remedy}`
}

/** Returns the reason why no browser may connect in this way without a proxy, or null. */
function directRejectionOf({ headers, socket }: IncomingMessage, hostNames: readonly string[]): string | null {
  const isEncrypted = socket instanceof TLSSocket
  if (!isEncrypted && ![socket.localAddress, socket.remoteAddress].every((each) => isLoopbackAddress(each ?? "")))
    return "this port serves the console only on loopback: other machines need --console-address, with logins and TLS"
  // The owner of any other name could point it at this node, and the browser would take the console for that site.
  const name = URL.parse(`http://${headers.host}`)?.hostname.replace(/^\[(.*)\]$/, "$1") ?? ""
  const isOwnName = isEncrypted
    ? isIP(name) !== 0 ||
      hostNames.includes(name) ||
      (name !== "" && socket.getX509Certificate()?.checkHost(name) !== undefined)
    : isLoopbackAddress(name)
  if (isOwnName || name === "localhost") return null
  const names = isEncrypted ? "an IP address or a name in its certificate" : "localhost or 127.0.0.1"
  return `open the console by ${names}: a proxy needs --console-origin`
}
