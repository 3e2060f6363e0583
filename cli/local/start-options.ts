import type { DialectName } from "../../data/schema/dialect.ts"
import type { Layout } from "../../node/members/local-layout.ts"
import type { Target } from "../../node/admin/admin-client.ts"
import type { ConnectionOptions } from "../client/connection.ts"

/** What an import needs of a local cluster. */
export interface LocalImport {
  readonly connection: ConnectionOptions
  /** The admin ports of all nodes. */
  readonly hosts: readonly Target[]
  readonly print: (line: string) => void
  readonly printError: (line: string) => void
  /** Whether this input was the cluster's first. An earlier start may have loaded all rows, and then failed on a view. */
  readonly isRerun: (id: string) => boolean
}

/** The options of `belvedere start`. */
export interface StartOptions extends Partial<Layout> {
  readonly nodes: number
  readonly data: string
  readonly dialect?: DialectName
  readonly empty: boolean
  readonly json: boolean
  readonly nativePort: number
  readonly listenPort: number
  readonly adminPort: number
  readonly firstAddress: string
  readonly verbose: boolean
  readonly exitOnNodeFailure?: boolean
  /** A script, or a directory of scripts, to run on a new cluster. */
  readonly init?: string
  /** Cassandra's files to load into a new cluster. This and the next three are as in `belvedere import`. */
  readonly sstables?: string
  readonly snapshot?: string
  readonly schema?: string
  readonly requireComplete?: boolean
  /** Loads `sstables`, and resolves with whether it succeeded. The caller supplies it, to keep it out of the bundle. */
  readonly importFiles?: (cluster: LocalImport) => Promise<boolean>
  /** Whether to open the CQL shell once the cluster is ready. */
  readonly shell?: boolean
  /** Whether to use free ports and a temporary directory, and to stop when standard input closes. */
  readonly temporary?: boolean
  /** Additional arguments for every node's command line. */
  readonly nodeArguments: readonly string[]
}
