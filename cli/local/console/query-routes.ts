// The routes of the console's Query panel.
import type { Route } from "../control/route.ts"

export const QUERY_ROUTES: readonly Route[] = []
