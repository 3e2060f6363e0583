// The routes of the console's panels that show the whole cluster.
import type { Route } from "../control/route.ts"

export const CLUSTER_ROUTES: readonly Route[] = [{ method: "GET", path: "/console/ping", handle: async () => ({}) }]
