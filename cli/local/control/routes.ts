// Every route of the control server. The public API is under /v1/. Routes under /console/ belong to the page and may
// change with it.
import { CLUSTER_ROUTES } from "../console/cluster-routes.ts"
import { QUERY_ROUTES } from "../console/query-routes.ts"
import type { Route } from "./route.ts"
import { UNVERSIONED_ROUTES } from "./unversioned-routes.ts"
import { V1_ROUTES } from "./v1-routes.ts"

export const ROUTES: readonly Route[] = [
  // The first route that matches a request handles it.
  ...V1_ROUTES,
  ...UNVERSIONED_ROUTES,
  ...QUERY_ROUTES,
  ...CLUSTER_ROUTES,
]
