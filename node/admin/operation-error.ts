/** An admin operation cannot be carried out. The message is meant for the user. */
export class OperationError extends Error {
  override readonly name: string = "OperationError"
}
/** The request is invalid regardless of the cluster's state. nodetool exits with 1 for it instead of 2. */
export class UsageError extends OperationError {
  override readonly name = "UsageError"
}
