// Starts the view or index builds that this node has not completed. It checks every new metadata snapshot for tables
// that need a build.
import type { TableId } from "../../data/schema.ts"
import type { NodeId } from "../../runtime/network.ts"
import type { ClusterMetadata, Snapshot, Unsubscribe } from "./cluster-metadata.ts"

export interface BuildWatchOptions {
  readonly self: NodeId
  readonly metadata: ClusterMetadata
  /** The ids of all tables that require a build, whether or not it has finished. */
  builds(snapshot: Snapshot): Iterable<TableId>
  /** Builds one table. Called once per table, unless `BuildWatch.forget` is called for it. */
  run(table: TableId): Promise<void>
}

export class BuildWatch {
  readonly #options: BuildWatchOptions
  readonly #begun = new Set<TableId>()
  #unsubscribe: Unsubscribe | null = null

  constructor(options: BuildWatchOptions) {
    this.#options = options
  }

  start(): void {
    const { metadata } = this.#options
    this.#unsubscribe = metadata.subscribe((snapshot) => this.#startMissingBuilds(snapshot))
    this.#startMissingBuilds(metadata.current())
  }

  stop(): void {
    this.#unsubscribe?.()
  }

  /** Forgets that the table's build was started, so that a later snapshot that needs the build starts it again. */
  forget(table: TableId): void {
    this.#begun.delete(table)
  }

  #startMissingBuilds(snapshot: Snapshot): void {
    for (const table of this.#options.builds(snapshot)) {
      if (this.#begun.has(table) || snapshot.viewBuilds.get(table)?.get(this.#options.self) === "SUCCESS") continue
      this.#begun.add(table)
      void this.#options.run(table)
    }
  }
}
