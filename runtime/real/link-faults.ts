// Faults that tests put on a node's own links, by the address and port of the peer. Without any, a message costs one look at a
// field that is null.
//
//   losesSent       what is sent there is dropped; its sockets stay open, so that nobody notices but by the silence
//   losesReceived   what comes from there is dropped
//   both            no new connection comes about either, in whichever direction
//   delayMs         what is sent there is held back so long, give or take up to `jitterMs`: it may overtake what went before
//   dropShare       of all messages that are sent there this part is lost, at random
//   receiveDelayMs  what comes from there is delayed by that long
export interface LinkFault {
  readonly losesSent: boolean
  readonly losesReceived: boolean
  readonly delayMs: number
  readonly jitterMs: number
  /** From 0 to 1. */
  readonly dropShare: number
  readonly receiveDelayMs?: number
}

/** Looks up the fault of the link to an "address:port". */
export type FaultsByAddress = Pick<ReadonlyMap<string, LinkFault>, "size" | "get">

export const NO_LINK_FAULT: LinkFault = {
  losesSent: false,
  losesReceived: false,
  delayMs: 0,
  jitterMs: 0,
  dropShare: 0,
}

export class LinkFaults {
  #byPlace: FaultsByAddress | null = null

  /** These and no others from now on, by "address:port". */
  set(faults: FaultsByAddress): void {
    this.#byPlace = faults.size === 0 ? null : faults
  }

  /** Null: the link is as it should be. */
  of(address: string, port: number): LinkFault | null {
    return this.#byPlace === null ? null : (this.#byPlace.get(`${address}:${port}`) ?? null)
  }

  isCut(address: string, port: number): boolean {
    const fault = this.of(address, port)
    return fault !== null && fault.losesSent && fault.losesReceived
  }
}

/** How long the next message is held back. */
export function drawDelayMs({ delayMs, jitterMs }: LinkFault): number {
  return jitterMs === 0 ? delayMs : Math.max(0, delayMs + (Math.random() * 2 - 1) * jitterMs)
}
