// A node keeps the data centre and rack with which it joined, because the placement of replicas depends on them. The
// settings only decide them for a new node.
import { isDerivedRack } from "../../coordinator/cluster/machines.ts"
import type { NodeConfig } from "../settings/config.ts"
import type { Log } from "../support/log.ts"
import type { Membership } from "./membership.ts"

/** Returns the configuration with the data centre and rack in `membership`, and warns if the settings differ. */
export function withRecordedPlacement(config: NodeConfig, membership: Membership | null, log: Log): NodeConfig {
  const { dataCenter, rack } = membership?.state.nodes.find(({ node }) => node === membership.self) ?? config
  if (dataCenter === config.dataCenter && rack === config.rack) return config
  const recorded = { ...config, dataCenter, rack, hasDefaultRack: false }
  if (dataCenter === config.dataCenter && config.hasDefaultRack === true && isDerivedRack(rack)) return recorded
  log.warn(
    `This node stays in data centre ${dataCenter}, rack ${rack}, although its settings give ${config.dataCenter}, ${config.rack}. ` +
      `Start nodes that join it with --data-center ${dataCenter}`,
  )
  return recorded
}
