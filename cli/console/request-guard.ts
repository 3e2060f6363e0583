// Keeps other machines out of the unencrypted console, and other sites' pages out of any console.
import type { IncomingMessage } from "node:http"
import { isIP } from "node:net"
import { TLSSocket } from "node:tls"
import { isLoopbackAddress } from "../../runtime/endpoint.ts"
import { SESSION_HEADER } from "./health-types.ts"

/** Returns the reason for rejecting the request, or null. `hostNames` are those in the node's options. */
export function rejectionOf(
  { headers, socket }: IncomingMessage,
  isFile: boolean,
  hostNames: readonly string[],
): string | null {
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
  if (!isOwnName && name !== "localhost")
    return `open the console by ${isEncrypted ? "an IP address or a name in its certificate" : "localhost or 127.0.0.1"}`
  const isOwnOrigin =
    headers.origin === undefined || headers.origin === `${isEncrypted ? "https" : "http"}://${headers.host}`
  // Another site can send this header only after a CORS preflight, which is never granted.
  return isOwnOrigin && (isFile || headers[SESSION_HEADER] !== undefined)
    ? null
    : "requests from other web origins are not allowed"
}
