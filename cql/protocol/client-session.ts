// What the server remembers of one client connection: what handlers see of it, and the rest of a row of
// system_views.clients.
import type { Encryption } from "../../runtime/byte-listener.ts"
import type { ClientState } from "../request.ts"
import type { KnownRole } from "../permissions/known-roles.ts"

export class ClientSession implements ClientState {
  readonly remote: string
  version = 0
  keyspace: string | null = null
  role: string | null = null
  knownRole: KnownRole | null = null
  loginEpoch: number | null = null
  driverName = ""
  driverVersion = ""
  takesAnswers = true
  /** What STARTUP said. */
  options: ReadonlyMap<string, string> = new Map()
  /** STARTUP has been answered, and whoever has to has logged in. */
  ready = false
  requestCount = 0

  /** Null: others can read what is said. */
  readonly encryption: Encryption | null

  constructor(remote: string, encryption: Encryption | null) {
    this.remote = remote
    this.encryption = encryption
  }

  start(version: number, options: ReadonlyMap<string, string>, ready: boolean): void {
    this.version = version
    this.options = options
    this.driverName = options.get("DRIVER_NAME") ?? ""
    this.driverVersion = options.get("DRIVER_VERSION") ?? ""
    this.ready = ready
  }
}
