// Wires what serves a client's statements: logins, the statement executor and the native protocol server.
import { dialectNamed } from "../../data/schema/dialect.ts"
import { compileStatement } from "../../cql/compile.ts"
import type { FunctionContext } from "../../cql/functions/context.ts"
import type { Prepared } from "../../cql/plan.ts"
import { type ProtocolServer, createProtocolServer } from "../../cql/protocol/server.ts"
import type { RequestHandler } from "../../cql/request.ts"
import { ScriptSandbox } from "../../cql/scripts/sandbox.ts"
import { DEFAULT_SCRIPT_LIMITS } from "../../cql/scripts/script-host.ts"
import { blockFor } from "../../coordinator/cluster/consistency.ts"
import type { NodeCoordinator } from "../../coordinator/node-coordinator.ts"
import { StatementExecutor } from "../../coordinator/statements/execute.ts"
import { SchemaBarrier } from "../../coordinator/statements/schema-barrier.ts"
import { mutationTokenHigh, mutationTokenLow } from "../../data/rows/mutation.ts"
import { loadJavaParser } from "../../runtime/real/java-parser.ts"
import { loadQuickJs } from "../../runtime/real/quickjs-module.ts"
import { AuditedHandler } from "../security/audited-handler.ts"
import { Logins } from "../security/logins.ts"
import { rateLimited } from "../security/rate-limit.ts"
import { SecretFile } from "../security/secret-file.ts"
import type { NodeStore } from "../ports.ts"
import { OPEN } from "../settings/security-settings.ts"
import { cqlVersionOf } from "../settings/reported-versions.ts"
import type { Base } from "./base.ts"
import { DialectAdvice } from "./dialect-advice.ts"
import type { ClusterParts } from "./wire-cluster.ts"
import type { ViewWorkParts } from "./wire-views.ts"
import type { Transactions } from "../../coordinator/transactions/transactions.ts"
import { RELEASE } from "../../coordinator/cluster/release.ts"
import type { Repairs } from "../../coordinator/repair/repairs.ts"
import { Workspaces } from "../../coordinator/views/computed/workspaces.ts"
import { TotalsCalls } from "../../coordinator/views/totals/totals-calls.ts"
import type { StorageParts } from "./wire-storage.ts"
import { FencedRequests } from "../../coordinator/statements/fenced-requests.ts"
import type { ConversionParts } from "../../coordinator/conversions/conversion.ts"

/** The parts that the statement executor is built on. */
interface ExecutorParts {
  readonly coordinator: NodeCoordinator
  readonly transactions: Transactions
  readonly conversions: ConversionParts
  readonly repairs: Repairs
  readonly storage: StorageParts
  readonly viewParts: ViewWorkParts
  readonly functions: FunctionContext
  readonly logins: Logins | null
}

/** The parts that the protocol server is built on. */
interface ProtocolParts extends Pick<ExecutorParts, "functions" | "logins"> {
  readonly coordinator: Pick<NodeCoordinator, "timeouts">
  readonly executor: StatementExecutor
  readonly store: NodeStore
}

/** Returns null if authentication is off. */
export function wireLogins(base: Base, { metadata }: ClusterParts): Logins | null {
  const { ports, config } = base
  const { clock, random } = ports
  const { security = OPEN } = config
  return security.hasLogins
    ? new Logins({
        metadata,
        clock,
        jobs: ports.passwordJobs,
        random: random.child("logins"),
        log: base.log,
        settings: security,
        generatedPassword: new SecretFile(ports.disk, config.dataDirectory, "superuser-password"),
        ...(ports.audit === undefined ? {} : { audit: ports.audit }),
      })
    : null
}

export function wireExecutor(base: Base, cluster: ClusterParts, parts: ExecutorParts): StatementExecutor {
  const { coordinator, viewParts, functions, logins } = parts
  const { self, metadata, heartbeats } = cluster
  const { ports, config, bugs } = base
  const { clock, random } = ports
  const { security = OPEN } = config
  const advice = new DialectAdvice({ functions, clock, log: base.log, current: () => metadata.current() })
  const executor = new StatementExecutor({
    onRejected: (text, keyspace) => advice.rejected(text, keyspace),
    viewJobs: viewParts.viewJobs,
    omittedRows: viewParts.omittedRows,
    totalsCalls: new TotalsCalls({
      totals: parts.storage.totals,
      truncationBarrier: cluster.truncationBarrier,
      router: cluster.router,
      metadata,
      clock,
      random,
      cluster: coordinator.clusterView,
      store: () => parts.storage.local,
      sizes: base.sizes,
      reportBug: bugs.report,
    }),
    totalsAdvice: parts.storage.totals.advice,
    store: parts.storage.store,
    workspaces: new Workspaces(clock),
    viewStalls: viewParts.viewStalls,
    viewPressure: viewParts.viewPressure,
    bucketCloser: viewParts.bucketCloser,
    lateWrites: viewParts.lateWrites,
    markActive: heartbeats.quiescence.markActive,
    tightDisks: heartbeats.tightDisks,
    maxSubscriptionsPerClient: security.maxSubscriptionsPerClient,
    self,
    coordinator,
    transactions: parts.transactions,
    conversions: parts.conversions,
    repairs: parts.repairs,
    dialect: dialectNamed(config.dialect),
    defaultKeyspaceRf: config.defaultKeyspaceRf,
    metadata,
    clock,
    random,
    functions,
    reportBug: bugs.report,
    compile: (text, schema, keyspace, hidesMasked) => compileStatement(text, schema, keyspace, functions, hidesMasked),
    ...(functions.scripts === undefined ? {} : { scripts: functions.scripts }),
    ...(config.guardrails === undefined ? {} : { guardrails: config.guardrails }),
    ...(logins === null
      ? {}
      : {
          logins: {
            hasPermissions: security.hasPermissions,
            hashPassword: logins.hashPassword,
            dataCenter: config.dataCenter,
            network: security,
            policies: security,
          },
        }),
  })
  executor.activity.resize(config.activityLogSize ?? 0)
  if (config.slowQueryMs !== undefined) executor.latencies.slow.thresholdMs = config.slowQueryMs
  return executor
}

export function wireProtocol(
  base: Base,
  { self, metadata, heartbeats }: ClusterParts,
  parts: ProtocolParts,
): { readonly handler: RequestHandler; readonly protocol: ProtocolServer } {
  const { executor, store, functions, logins } = parts
  const { config, bugs } = base
  const { clock, audit } = base.ports
  const { security = OPEN } = config
  const fenced = new FencedRequests(metadata, clock, parts.coordinator.timeouts)
  const barrier = new SchemaBarrier(executor, metadata, clock, fenced, heartbeats.quiescence.markActive)
  const realHandler = rateLimited(
    audit === undefined ? barrier : new AuditedHandler(barrier, audit),
    security.maxRequestsPerSecond,
    clock,
  )
  const handler =
    base.ports.faultyHandler?.({
      handler: realHandler,
      clock,
      schema: () => metadata.current().schema,
      compile: (text, keyspace) =>
        withoutExplainedText(compileStatement(text, metadata.current().schema, keyspace, functions)),
      *prepared() {
        for (const prepared of executor.preparedStatements()) yield withoutExplainedText(prepared)
      },
      blockFor: (consistency, keyspace) =>
        blockFor(consistency, metadata.current().replication(keyspace), config.dataCenter),
      batchLogCopies: () =>
        [...metadata.current().nodes.values()].filter(({ dataCenter }) => dataCenter === config.dataCenter).length > 2
          ? 2
          : 1,
      isReplica: ({ keyspace, mutation }) =>
        metadata
          .current()
          .placement(keyspace, mutationTokenHigh(mutation), mutationTokenLow(mutation))
          .read.includes(self),
    }) ?? realHandler
  const protocol = createProtocolServer({
    handler,
    gocqlHostKeys: {
      named: config.gocqlByAddress || metadata.state().gocqlByAddress ? "address" : "endpoint",
      nameless: metadata.state().namelessGocqlByAddress ? "address" : "endpoint",
    },
    atTurnEnd: (fn) => clock.atTurnEnd(fn),
    monotonicMs: () => clock.monotonicMs(),
    // A client that is refused after half the timeout can still try another node.
    maxWaitMs: () => Math.max(parts.coordinator.timeouts.readMs, parts.coordinator.timeouts.writeMs) / 2,
    beforeWrite: () => store.writeOut(),
    hasUnwritten: () => store.hasUnwritten(),
    reportBug: bugs.report,
    cqlVersion: cqlVersionOf(dialectNamed(config.dialect)),
    authenticator: logins,
    maxFrameSize: security.maxFrameBytes,
    maxTotalBytes: security.maxBytesInFlight,
    maxConnections: security.maxConnections,
    maxConnectionsPerAddress: security.maxConnectionsPerAddress,
    overLimit: (line) => base.log.warn(line),
  })
  return { handler, protocol }
}

/** Keeps a reply rule for the text of a write from firing on an EXPLAIN of that write. */
function withoutExplainedText(prepared: Prepared): Prepared {
  return prepared.plan.kind === "explain" ? { ...prepared, text: "EXPLAIN" } : prepared
}

/**
 * Returns what CQL functions need from the node: time, randomness, settings and the sandbox for user-defined functions.
 * QuickJS is loaded only when the first user-defined function is called.
 */
export function functionContext({ ports: { clock, random }, config, sizes }: Base): FunctionContext {
  const { userDefinedFunctions = DEFAULT_SCRIPT_LIMITS, hasColumnMasks = false, hasViewExtensions = true } = config
  const nowMicros = (): number => clock.nowMicros()
  const context = {
    nowMicros,
    dialect: dialectNamed(config.dialect),
    hasColumnMasks,
    hasViewExtensions,
    featureLevel: RELEASE,
    sizes,
    randomBytes: (count: number) => random.bytes(count),
  }
  if (userDefinedFunctions === null) return context
  // A microtask, so that a conditional update that resumes later in the same event loop iteration has its own budget
  // for functions.
  const atTurnEnd = (fn: () => void): void => void Promise.resolve().then(fn)
  const sandbox = { load: loadQuickJs, loadJavaParser, nowMicros, atTurnEnd, limits: userDefinedFunctions }
  return { ...context, scripts: new ScriptSandbox(sandbox) }
}
