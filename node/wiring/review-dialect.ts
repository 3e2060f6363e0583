// Connects members/dialect-agreement.ts to a running node.
import { DiskError } from "../../runtime/disk.ts"
import { formatEndpoint } from "../../runtime/endpoint.ts"
import type { DialectPeer } from "../members/dialect-agreement.ts"
import type { NodeParts } from "./wire-node.ts"

/** Fences the node if its dialect is not the cluster's, and lifts the fence once it is. */
export function reviewDialect(parts: NodeParts): void {
  const { dialectAgreement, admission } = parts
  if (!dialectAgreement.isUndisputed) dialectAgreement.review(peersOf(parts))
  admission.setDialectRefusal(dialectAgreement.refusal)
}

/** Records a change of dialect if a majority runs the new one. After a disk error, the next call tries again. */
export async function confirmDialect(parts: NodeParts): Promise<void> {
  const { dialectAgreement, log } = parts
  if (dialectAgreement.isUndisputed || !dialectAgreement.isConfirmable(peersOf(parts))) return
  try {
    await dialectAgreement.confirm()
    log.info(`The cluster's dialect has changed to ${dialectAgreement.name}`)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    log.debug(`Could not record the dialect: ${error.message}`)
  }
}

function peersOf({ metadata, network, heartbeats, self }: NodeParts): DialectPeer[] {
  const peers = metadata.state().nodes.filter(({ node, lost }) => node !== self && lost === undefined)
  return peers.map(({ node, listenAddress, listenPort }) => {
    const { address = listenAddress, port = listenPort } = network.peerAddress(node) ?? {}
    return { endpoint: formatEndpoint(address, port), isAlive: heartbeats.isAlive(node) }
  })
}
