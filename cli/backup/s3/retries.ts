// Repeats the requests to one S3 server during an outage.

/** Counted from a request's first failure, so that an attempt which times out does not use it up. */
const RETRY_FOR_MS = 120_000
const WARN_AFTER_ATTEMPTS = 7
const FIRST_PAUSE_MS = 100
const MAX_PAUSE_MS = 5000
const NETWORK_CODE =
  /^(E(CONN(REFUSED|RESET|ABORTED)|PIPE|TIMEDOUT|(HOST|NET)(UNREACH|DOWN)|AI_AGAIN|NOTFOUND)|ERR_STREAM_PREMATURE_CLOSE|ERR_PROXY_TUNNEL)$/
const TRANSIENT_NAME =
  /^(TimeoutError|RequestTimeout|OperationAborted|SlowDown|InternalError|Throttling|IDPCommunicationError)/

interface SdkError extends NodeJS.ErrnoException {
  readonly $metadata?: { readonly httpStatusCode?: number; readonly clockSkewCorrected?: boolean }
}

export class Retries {
  readonly #maxAttempts: number
  readonly #warn: (error: Error) => void
  #hasSucceeded = false
  #hasWarned = false

  /** `warn` is called once for each outage that lasts more than a few seconds. */
  constructor(maxAttempts: number, warn: (error: Error) => void) {
    this.#maxAttempts = maxAttempts
    this.#warn = warn
  }

  /** REQUIRES: `attempt` can be repeated even if the server has applied it. */
  async run<T>(attempt: () => Promise<T>): Promise<T> {
    let deadlineMs = Infinity
    for (let count = 1; ; count++) {
      try {
        const result = await attempt()
        this.#hasSucceeded = true
        this.#hasWarned = false
        return result
      } catch (error) {
        deadlineMs = Math.min(deadlineMs, performance.now() + RETRY_FOR_MS)
        if (!this.#isTransient(error as SdkError) || count >= this.#maxAttempts || performance.now() >= deadlineMs)
          throw error
        if (count === WARN_AFTER_ATTEMPTS && !this.#hasWarned) {
          this.#hasWarned = true
          this.#warn(error as Error)
        }
        const pauseMs = Math.min(MAX_PAUSE_MS, FIRST_PAUSE_MS * 2 ** (count - 1))
        await new Promise((resolve) => setTimeout(resolve, pauseMs))
      }
    }
  }

  #isTransient({ name, code = "", $metadata = {} }: SdkError): boolean {
    // Credentials that have worked before are being renewed.
    if (name === "CredentialsProviderError") return this.#hasSucceeded
    const { httpStatusCode: status = 0, clockSkewCorrected = false } = $metadata
    const isBusy = [408, 429, 500, 502, 503, 504].includes(status)
    return isBusy || clockSkewCorrected || NETWORK_CODE.test(code) || TRANSIENT_NAME.test(name)
  }
}
