// The interface to client sockets: a byte stream in each direction, with back-pressure.

export interface Encryption {
  readonly protocol: string
  readonly cipherSuite: string
}

export interface ByteConnection {
  /** "address:port" of the client. */
  readonly remote: string
  /** The TLS parameters, or null or absent if the connection is not encrypted. */
  readonly encryption?: Encryption | null
  /**
   * Sends `bytes` without copying them, so the caller must not modify them afterwards. Returns false if the peer is not
   * reading fast enough; the caller should then wait for `drain`.
   */
  write(bytes: Uint8Array): boolean
  /**
   * True if all written data has left the process, so the caller may reuse its buffers. If the property is absent,
   * buffers can never be reused.
   */
  readonly hasSentAll?: boolean
  /** The bytes that have left the process so far, if known. */
  readonly sentBytes?: number
  /** `pause` and `resume` stop and restart the calls to `ByteHandlers.data`. */
  pause(): void
  resume(): void
  /** Sends what was written, then closes. */
  end(): void
  /** Closes immediately, discarding unsent data. */
  destroy(): void
}

export interface ByteHandlers {
  /** `bytes` is valid during the call only. */
  data(bytes: Buffer): void
  drain(): void
  /** Called exactly once; no other call follows. */
  close(): void
}

export interface ByteListener {
  /** Starts accepting connections. Rejects with an Error that has a `code` such as EADDRINUSE. */
  listen(address: string, port: number, accept: (connection: ByteConnection) => ByteHandlers): Promise<{ port: number }>
  /** Stops accepting connections and destroys the open ones. Those that were ended may finish sending. */
  stop(): Promise<void>
}
