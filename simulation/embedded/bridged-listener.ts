// Connects real client sockets to a simulated process, by turning socket callbacks into simulation events. Input is
// therefore held back while the process is paused, and dropped once it is dead.
import type { ByteConnection, ByteHandlers, ByteListener } from "../../runtime/byte-listener.ts"
import { RealByteListener } from "../../runtime/real/real-byte-listener.ts"

export class BridgedListener implements ByteListener {
  readonly #real = new RealByteListener()
  readonly #inject: (fn: () => void) => void

  /** `inject` schedules a function as an event of the simulated process. */
  constructor(inject: (fn: () => void) => void) {
    this.#inject = inject
  }

  listen(
    address: string,
    port: number,
    accept: (connection: ByteConnection) => ByteHandlers,
  ): Promise<{ port: number }> {
    return this.#settleInEvent(
      this.#real.listen(address, port, (connection) => {
        const handlers = accept(connection)
        return {
          data: (bytes) => {
            const own = Buffer.from(bytes)
            this.#inject(() => handlers.data(own))
          },
          drain: () => this.#inject(() => handlers.drain()),
          close: () => this.#inject(() => handlers.close()),
        }
      }),
    )
  }

  stop(): Promise<void> {
    return this.#settleInEvent(this.#real.stop())
  }

  /** Delays the settlement of `work` until an event of the simulated process runs. */
  #settleInEvent<T>(work: Promise<T>): Promise<T> {
    return work.finally(() => new Promise<void>((resolve) => this.#inject(resolve)))
  }
}
