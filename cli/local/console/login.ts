// Checks the login that came with a request of the console. There are no sessions: a node verifies it each time.
import { quoteString } from "../../../cql/terms/term-text.ts"
import { ControlError, type RouteContext } from "../control/route.ts"
import { withUserConnection } from "./user-connection.ts"

/** Rejects with status 401 if the cluster requires a login and the request has no valid one. */
export function checkLogin(context: RouteContext): Promise<object> {
  return withUserConnection(context, undefined, async () => ({}))
}

export async function isLoginRequired(context: RouteContext): Promise<boolean> {
  try {
    await checkLogin({ ...context, body: undefined })
    return false
  } catch (error) {
    if (error instanceof ControlError && error.status === 401) return true
    throw error
  }
}

/** The status is 401 for an ordinary role too, so that the page asks for another login. */
export async function requireSuperuser(context: RouteContext, action: string): Promise<void> {
  if (!(await isLoginRequired(context))) return
  // The list includes granted roles, through which the status of superuser is inherited.
  const { columns, rows } = await withUserConnection(context, undefined, (connection) =>
    connection.query(`LIST ROLES OF ${quoteString(connection.options.credentials?.username ?? "")}`),
  )
  const column = columns.findIndex(({ name }) => name === "super")
  if (!rows.some((row) => row[column]?.[0] === 1)) throw new ControlError(401, `only a superuser may ${action}`)
}
