// The console's panels, in the order of their tabs.
import { mount as mountCluster } from "./cluster/cluster-panel.ts"
import type { Panel } from "./frame/panel.ts"

export const PANELS: readonly Panel[] = [{ id: "cluster", title: "Cluster", mount: mountCluster }]
