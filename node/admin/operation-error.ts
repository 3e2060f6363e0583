/** A request that makes no sense here; its text is for the user. */
export class OperationError extends Error {
  override readonly name: string = "OperationError"
}
/** The question is wrong, whatever the cluster is like: nodetool ends with 1 for it instead of 2. */
export class UsageError extends OperationError {
  override readonly name = "UsageError"
}
