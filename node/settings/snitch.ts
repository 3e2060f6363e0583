// Finds the data centre and rack that `endpoint_snitch` gives a new node. A node that has joined a cluster keeps those
// that the cluster recorded for it (node/members/recorded-placement.ts).
import { isIPv4 } from "node:net"
import { join } from "node:path"
import { readProperties } from "./settings-file.ts"
import { type Section, classOf } from "./yaml-values.ts"

export interface SnitchInput {
  /** The class name without Cassandra's package, or null if the file sets no snitch. */
  readonly snitch: string | null
  /** The directory of the cassandra.yaml. */
  readonly directory: string
  /** The node's broadcast address. */
  readonly address: string
  readonly warn: (message: string) => void
}

type Placement = readonly [dataCenter?: string | undefined, rack?: string | undefined]

const RACK_DC_FILE = "cassandra-rackdc.properties"
const TOPOLOGY_FILE = "cassandra-topology.properties"

const SNITCH_OF_PROVIDER: ReadonlyMap<string, string> = new Map([
  ["SimpleLocationProvider", "SimpleSnitch"],
  ["RackDCFileLocationProvider", "GossipingPropertyFileSnitch"],
  ["TopologyFileLocationProvider", "PropertyFileSnitch"],
])

/** Returns the snitch that corresponds to `initial_location_provider`, which replaces it after Cassandra 5.0. */
export function snitchOfProvider({ initial_location_provider: provider }: Section): string | undefined {
  if (provider === undefined) return undefined
  const { name } = classOf(provider, "initial_location_provider")
  return SNITCH_OF_PROVIDER.get(name) ?? name
}

/** Returns the arguments --data-center and --rack, as far as the snitch decides them. */
export function snitchArgs(input: SnitchInput): string[] {
  const [dataCenter = "", rack = ""] = placementOf(input)
  return [...(dataCenter === "" ? [] : ["--data-center", dataCenter]), ...(rack === "" ? [] : ["--rack", rack])]
}

function placementOf({ snitch, directory, address, warn }: SnitchInput): Placement {
  if (snitch === "SimpleSnitch") return []
  if (snitch === "RackInferringSnitch" && isIPv4(address)) {
    const [, dataCenter, rack] = address.split(".")
    return [dataCenter, rack]
  }
  if (snitch === "PropertyFileSnitch") {
    const topology = readProperties(join(directory, TOPOLOGY_FILE))
    const [dataCenter, rack] = (topology.get(address) ?? topology.get("default"))?.split(":") ?? []
    if (dataCenter !== undefined) return [dataCenter.trim(), rack?.trim()]
  }
  if (snitch !== null && snitch !== "GossipingPropertyFileSnitch") {
    const cause = snitch === "PropertyFileSnitch" ? `finds no ${address} in ${TOPOLOGY_FILE}` : "cannot place this node"
    warn(`endpoint_snitch: ${snitch} ${cause}; set the data centre and rack in ${RACK_DC_FILE}`)
  }
  const properties = readProperties(join(directory, RACK_DC_FILE))
  return [properties.get("dc"), properties.get("rack")]
}
