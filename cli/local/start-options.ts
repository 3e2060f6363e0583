import type { DialectName } from "../../data/dialect.ts"
import type { Layout } from "../../node/members/local-layout.ts"
import type { ViewSemantics } from "../../data/view-descriptor.ts"

/** The options of `belvedere start`. */
export interface StartOptions extends Partial<Layout> {
  readonly nodes: number
  readonly data: string
  readonly dialect?: DialectName
  readonly viewSemantics?: ViewSemantics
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
  /** Whether to open the CQL shell once the cluster is ready. */
  readonly shell?: boolean
  /** Whether to use free ports and a temporary directory, and to stop when standard input closes. */
  readonly temporary?: boolean
  /** Additional arguments for every node's command line. */
  readonly nodeArguments: readonly string[]
}
