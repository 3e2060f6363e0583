export interface StatementRequest {
  readonly statement: string
  readonly node: string | undefined
  readonly keyspace: string | undefined
  readonly consistency: string
  readonly isTraced: boolean
  /** Asks for up to 10,000 rows instead of 100. */
  readonly isBulk?: true
}

/** A page of a result. Paging states lead only forwards, so each page links to the one before. */
export interface Page {
  readonly request: StatementRequest
  readonly pagingState: string | null
  readonly rowsBefore: number
  readonly previous: Page | null
}
