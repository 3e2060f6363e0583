// Adapts a fully wired node to the interfaces that the admin operations use.
import { ailingPeersOf, ailingWarning } from "../members/ailing-reports.ts"
import { allocateTokens } from "../../coordinator/cluster/token-allocation.ts"
import type { NodeDescriptor } from "../../data/ring/topology.ts"
import type { StoreOperations } from "../../storage/store-operations.ts"
import { OperationError } from "./member-operations.ts"
import type { OperationParts } from "./operations.ts"
import type { NodeControls } from "./report-parts.ts"
import { closeBinary, openBinary } from "../wiring/start-node.ts"
import { drainNode, modeOf } from "../wiring/stop-node.ts"
import { loadBytes } from "../wiring/disk-usage.ts"
import type { NodeParts } from "../wiring/wire-node.ts"
import { TableLoads } from "./table-loads.ts"
import { ImportSources } from "./import-sources.ts"

/** Builds the OperationParts of a node. The node must have a store with files, not one of the simulator's stores. */
export function operationParts(parts: NodeParts): OperationParts {
  const {
    ports: { clock },
    self,
    identity: { hostId },
    metadata,
    heartbeats,
    store,
    coordinator,
    system,
  } = parts
  return {
    members: {
      self,
      hostId,
      metadata,
      clock,
      isAlive: (node) => heartbeats.isAlive(node),
      loadOf: (node) => (node === self ? loadBytes(metadata, store) : heartbeats.loadOf(node)),
      newTokens: () =>
        allocateTokens(
          metadata.state(),
          metadata.current().nodes.get(self) as NodeDescriptor,
          parts.config.tokensPerNode,
          parts.ports.random,
        ),
      voters: () => metadata.voters,
      mover: parts.mover,
      clockSkew: parts.clockSkew,
      heldTombstones: () => parts.purging.held.report(),
      ailingWarnings: () => ailingPeersOf(parts).map(ailingWarning),
      deadDataWarnings: () => parts.purging.deadData.warnings(),
      incomplete: () => parts.damage.all(),
      drain: () => drainNode(parts),
      mode: () => modeOf(parts),
    },
    schema: () => metadata.current().schema,
    storage: store.operations as StoreOperations,
    nowMicros: () => clock.nowMicros(),
    beginImport: () => coordinator.beginImport(),
    importSources: new ImportSources(parts),
    loads: new TableLoads(parts),
    commands: parts.operationList.local.commands,
    repairs: parts.repairCommands,
    viewJobs: parts.viewJobs,
    system,
    clock,
    sizes: parts.sizes,
    controls: controlsOf(parts),
    unexpectedExceptions: () => parts.bugs.count,
    phi: (node) => heartbeats.phi(node),
  }
}

function controlsOf(parts: NodeParts): NodeControls {
  return {
    timeouts: parts.timeouts,
    isBinaryOpen: () => parts.isBinaryOpen,
    isGossipActive: () => parts.heartbeats.isSending,
    openBinary: async () => {
      await parts.binaryClosing
      // Without this check, a node that is draining or whose disk has failed would accept clients again.
      if (!parts.isReady)
        throw new OperationError("The node cannot serve clients: it is starting or stopping, or its disk has failed")
      await openBinary(parts)
    },
    closeBinary: () => closeBinary(parts),
    get traceProbability() {
      return parts.executor.traceProbability
    },
    set traceProbability(probability: number) {
      parts.executor.traceProbability = probability
    },
  }
}
