/**
 * A small JSON file that is replaced as a whole, for components that have no access to the Disk. They need not handle
 * damage, because node/support/state-files.ts declares the answer to it.
 */
export interface StateFile {
  /** Returns the stored value, or null if there is none. */
  read(): unknown
  /** Resolves once the value is durable, or rejects with a DiskError. REQUIRES: one write at a time. */
  write(value: unknown): Promise<void>
}
