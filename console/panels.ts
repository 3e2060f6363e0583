// The console's panels, in the order of their tabs.
import { mount as mountCluster } from "./cluster/cluster-panel.ts"
import type { Panel } from "./frame/panel.ts"
import { mount as mountQuery } from "./query/query-panel.ts"
import { mount as mountReplicas } from "./replicas/replicas-panel.ts"
import { mount as mountTraffic } from "./traffic/traffic-panel.ts"
import { mount as mountViews } from "./views/views-panel.ts"

export const PANELS: readonly Panel[] = [
  { id: "cluster", title: "Cluster", mount: mountCluster },
  { id: "traffic", title: "Traffic", mount: mountTraffic, isEager: true },
  { id: "query", title: "Query", mount: mountQuery, isWide: true },
  { id: "replicas", title: "Replicas", mount: mountReplicas },
  { id: "views", title: "Views", mount: mountViews, isWide: true },
]
