// Runs a load against a server from a separate process (load-generator.ts).
import { spawn } from "node:child_process"
import { fileURLToPath } from "node:url"

export interface Statement {
  readonly query: string
  /** Comma-separated value patterns, one per bind marker. See request-template.ts for the syntax. */
  readonly values: string
}

/** A load to generate. Passed to the generator process as JSON. */
export interface Load extends Statement {
  readonly address: string
  readonly port: number
  /**
   * Connects with TLS and accepts any certificate. The port must also accept plain connections, which are used for
   * PREPARE.
   */
  readonly isEncrypted?: boolean
  /** Additional statements. The generator cycles through `query` and these. */
  readonly inTurnWith?: readonly Statement[]
  readonly connections: number
  /** Requests in flight per connection. */
  readonly outstanding: number
  /** The duration of the measurement, which follows `warmSeconds` of unmeasured load. */
  readonly seconds: number
  readonly warmSeconds: number
  /** If set, the load ends after this many requests instead of after `seconds`, and all of them are measured. */
  readonly count?: number
  /**
   * Requests per second for an open loop. If unset, the load is a closed loop and runs as fast as the server responds.
   */
  readonly rate?: number
  /** The consistency level as a native protocol code. Defaults to 1 (ONE). */
  readonly consistency?: number
  /** The server's process id, for measuring its CPU time. */
  readonly pid?: number
  /**
   * Other nodes of the same cluster, on the same port. Connections are spread round robin over all nodes, and their CPU
   * times are summed.
   */
  readonly others?: readonly { readonly address: string; readonly pid: number }[]
}

/**
 * The measurements of one load. CPU times are per request. Printed as JSON; property names are part of the output
 * format.
 */
export interface LoadResult {
  readonly requests: number
  readonly requestsPerSecond: number
  readonly errors: number
  /** The errors that are Overloaded. */
  readonly refused: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly p999Ms: number
  readonly maximumMs: number
  readonly clientUs: number
  /** CPU time of the server's main thread, which executes requests. Null if the load has no `pid`. */
  readonly serverMainUs: number | null
  readonly serverAllUs: number | null
}

const GENERATOR = fileURLToPath(new URL("load-generator.ts", import.meta.url))

export function runLoad(load: Load): Promise<LoadResult> {
  const child = spawn(process.execPath, [GENERATOR, JSON.stringify(load)], { stdio: ["ignore", "pipe", "inherit"] })
  let output = ""
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text
  })
  return new Promise((resolve, reject) => {
    child.once("close", (code) => {
      if (code === 0) resolve(JSON.parse(output) as LoadResult)
      else reject(new Error(`the load generator ended with code ${code}`))
    })
  })
}
