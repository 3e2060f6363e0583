import type { ReportBug } from "../bugs.ts"

/** A ReportBug for tests. It rethrows the error, so that a bug fails the test instead of becoming an error response. */
export const throwBug: ReportBug = (error) => {
  throw error
}
