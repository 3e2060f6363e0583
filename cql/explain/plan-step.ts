/** One box in the picture of a view's plan. The console imports this file, and receives the steps as JSON. */
export interface PlanStep {
  /** "Table", "View", "Stage", "Subquery", or an operator such as "Join". */
  readonly kind: string
  /** The name of a table or view, or an operator's expressions. */
  readonly text: string
  /** On the root, the view's query as DESCRIBE prints it. */
  readonly query?: string
  readonly inputs: readonly PlanStep[]
}
