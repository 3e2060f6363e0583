// The routes of the console's Query, Replicas and Views panels. All are POSTs, because the body carries the user's
// login. The handlers are imported lazily, to keep them out of the cluster's startup.
import type { Route } from "../control/route.ts"

export const QUERY_ROUTES: readonly Route[] = [
  post("query", async (context) => (await import("./run-statement.ts")).runStatement(context)),
  post("trace", async (context) => (await import("./read-trace.ts")).readTrace(context)),
  post("schema", async (context) => (await import("./read-schema.ts")).readSchema(context)),
  post("sample-key", async (context) => (await import("./read-schema.ts")).readSampleKey(context)),
  post("replicas", async (context) => (await import("./read-replicas.ts")).readReplicas(context)),
  post("views", async (context) => (await import("./read-views.ts")).readViews(context)),
  post("view-plan", async (context) => (await import("./read-views.ts")).readViewPlan(context)),
]

function post(name: string, handle: Route["handle"]): Route {
  return { method: "POST", path: `/console/${name}`, handle }
}
