/** One box in the picture of a view's plan. The console imports this file, and receives the steps as JSON. */
export interface PlanStep {
  /** "Table", "View", "Stage", "Subquery", or an operator such as "Join". */
  readonly kind: string
  /** The name of a table or view, or an operator's expressions. */
  readonly text: string
  /** On the root, the view's query as DESCRIBE prints it. */
  readonly query?: string
  /** On the root, the view's PRIMARY KEY clause, or why it has none. */
  readonly key?: string
  /** On the root, the conditions and columns that change with the time, also in the views that it reads. */
  readonly timeConditions?: readonly string[]
  readonly inputs: readonly PlanStep[]
}
