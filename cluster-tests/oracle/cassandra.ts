// Runs one node of real Apache Cassandra, for comparing behaviour or speed.
//
// The jars come from the directory named by CASSANDRA_JARS, or else `mvn` downloads org.apache.cassandra:cassandra-all
// and its dependencies from Maven Central into node_modules/.cache. Data goes to a temporary directory. The node
// listens on its own address, so it can run alongside a Belvedere cluster. Requires Maven for the first run, and Java 17
// (8 for Cassandra 3.11, and 11 for 4.1). CASSANDRA_JAVA names the `java` program if java.ts does not find it.
import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import { existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { promisify } from "node:util"
import { Connection, LoginRequiredError } from "../../cli/client/connection.ts"
import type { DialectName } from "../../data/schema/dialect.ts"
import { javaFor } from "./java.ts"

export const CASSANDRA_VERSION = process.env["CASSANDRA_VERSION"] ?? "5.0.6"
export const CASSANDRA_MAJOR = Number.parseInt(CASSANDRA_VERSION)
/** The dialect in which Belvedere is compared with that version. */
export const ORACLE_DIALECT: DialectName = CASSANDRA_VERSION.startsWith("6.") ? "cassandra-6" : "cassandra-5"
const CACHE = join(import.meta.dirname, "../../node_modules/.cache", `cassandra-${CASSANDRA_VERSION}`)
const START_TIMEOUT_MS = 300_000
const STOP_TIMEOUT_MS = 20_000

/** Internal JDK packages that Cassandra needs access to. */
const EXPORTS = [
  "java.base/jdk.internal.misc",
  "java.management.rmi/com.sun.jmx.remote.internal.rmi",
  "java.rmi/sun.rmi.registry",
  "java.rmi/sun.rmi.server",
  "java.sql/java.sql",
  "java.base/java.lang.ref",
  "jdk.unsupported/sun.misc",
  "jdk.compiler/com.sun.tools.javac.file",
]
const OPENS = [
  "java.lang.module",
  "jdk.internal.loader",
  "jdk.internal.ref",
  "jdk.internal.reflect",
  "jdk.internal.math",
  "jdk.internal.module",
  "jdk.internal.util.jar",
  "sun.nio.ch",
  "java.io",
  "java.nio",
  "java.util.concurrent",
  "java.util",
  "java.util.concurrent.atomic",
  "java.lang",
].map((name) => `java.base/${name}`)

/** The configuration that depends on what Cassandra is used for: lines of cassandra.yaml, and JVM options. */
interface Tuning {
  readonly settings: readonly string[]
  readonly java: readonly string[]
  /** The main class or Java source file. Defaults to Cassandra's own daemon. */
  readonly main?: string
  /** Defaults to Murmur3Partitioner. */
  readonly partitioner?: string
  /** Defaults to SimpleSnitch. */
  readonly snitch?: string
  /** The address of a member of the cluster to join. By default the node starts a cluster of its own. */
  readonly seed?: string
  /** The SSTable format of Cassandra 5.0 and later. Defaults to bti. */
  readonly format?: string
}

/** The line of cassandra.yaml that enables Cassandra 6's transactions. */
export const ACCORD = "accord: { enabled: true }"

const QUICK_TO_START: Tuning = {
  settings: [CASSANDRA_MAJOR < 5 ? "commitlog_segment_size_in_mb: 8" : "commitlog_segment_size: 8MiB"],
  java: ["-Xms1G", "-Xmx1G", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dcassandra.unsafesystem=true"],
}

/** Tuning for a single client. It needs only one request thread, and idle worker threads waste CPU by spinning. */
const ONE_CLIENT: Tuning = {
  settings: [
    "commitlog_segment_size: 8MiB",
    "native_transport_max_threads: 1",
    "memtable_flush_writers: 1",
    "concurrent_compactors: 1",
    ...["read", "range", "write", "counter_write"].map((kind) => `${kind}_request_timeout: 30s`),
  ],
  java: [
    "-Xms2G",
    "-Xmx2G",
    "-XX:+UseSerialGC",
    "-XX:+UseTransparentHugePages",
    "-XX:MaxInlineLevel=6",
    "-XX:FreqInlineSize=100",
    "-XX:-OmitStackTraceInFastThrow",
    "-Dcassandra.unsafesystem=true",
    "-Dorg.apache.cassandra.disable_mbean_registration=true",
    "-Dlog.level=WARN",
  ],
  main: join(import.meta.dirname, "Forgetful.java"),
}

export class Cassandra {
  readonly address: string
  readonly #directory: string
  readonly #process: ChildProcess

  private constructor(address: string, directory: string, process: ChildProcess) {
    this.address = address
    this.#directory = directory
    this.#process = process
  }

  /** Starts a node tuned for quick startup, and resolves when it accepts connections. */
  static start(address: string, logins = false, more: readonly string[] = []): Promise<Cassandra> {
    return Cassandra.#start(address, logins, { ...QUICK_TO_START, settings: [...QUICK_TO_START.settings, ...more] })
  }

  /** Starts a node as `start` does, with the partitioner of this class name. */
  static startWithPartitioner(address: string, partitioner: string): Promise<Cassandra> {
    return Cassandra.#start(address, false, { ...QUICK_TO_START, partitioner })
  }

  /** Starts a node as `start` does, with `more` added to the tuning. */
  static startWith(address: string, more: Tuning): Promise<Cassandra> {
    const lines = [...QUICK_TO_START.settings, ...more.settings]
    return Cassandra.#start(address, false, { ...more, settings: lines, java: [...QUICK_TO_START.java, ...more.java] })
  }

  /** Starts a node tuned for a long sequence of statements from one client. */
  static startForOneClient(address: string): Promise<Cassandra> {
    return Cassandra.#start(address, false, ONE_CLIENT)
  }

  /**
   * Starts a node tuned for benchmarks, with the optimizing compiler, G1 and off-heap memtables. `heap` is the value
   * for -Xmx, and `more` is added to the tuning.
   */
  static startForSpeed(address: string, heap: string, more: Tuning = { settings: [], java: [] }): Promise<Cassandra> {
    return Cassandra.#start(address, false, {
      ...more,
      settings: ["commitlog_segment_size: 32MiB", "memtable_allocation_type: offheap_objects", ...more.settings],
      java: [
        `-Xms${heap}`,
        `-Xmx${heap}`,
        "-XX:+UseG1GC",
        "-XX:+ParallelRefProcEnabled",
        "-XX:MaxTenuringThreshold=2",
        "-XX:MaxGCPauseMillis=300",
        "-XX:InitiatingHeapOccupancyPercent=70",
        "-XX:+AlwaysPreTouch",
        "-XX:+PerfDisableSharedMem",
        ...more.java,
      ],
    })
  }

  /** The directory that has a folder for each keyspace. */
  get dataDirectory(): string {
    return join(this.#directory, "data/data")
  }

  get pid(): number {
    return this.#process.pid as number
  }

  static async #start(address: string, logins: boolean, tuning: Tuning): Promise<Cassandra> {
    const java = javaFor(CASSANDRA_MAJOR)
    const jars = findJars()
    const directory = mkdtempSync(join(tmpdir(), "cassandra-"))
    mkdirSync(join(directory, "conf"))
    writeFileSync(join(directory, "conf/cassandra.yaml"), settings(directory, address, logins, tuning))
    writeFileSync(join(directory, "conf/logback.xml"), logging(directory))
    const output = openSync(join(directory, "out.txt"), "a")
    const process = spawn(
      java,
      [
        ...javaArguments(directory, jars),
        ...tuning.java,
        tuning.main ?? "org.apache.cassandra.service.CassandraDaemon",
      ],
      { stdio: ["ignore", output, output], cwd: directory },
    )
    await once(process, "spawn")
    const cassandra = new Cassandra(address, directory, process)
    try {
      await cassandra.#untilReady()
    } catch (error) {
      await cassandra.stop()
      throw error
    }
    return cassandra
  }

  /** Runs Cassandra's nodetool and returns its output. REQUIRES: the node was started with this local JMX port. */
  async nodetool(jmxPort: number, args: readonly string[]): Promise<string> {
    const java = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", `-Duser.home=${this.#directory}`]
    // Older releases of 3.11 put an IPv4 address in brackets, which Java rejects by default.
    if (CASSANDRA_MAJOR < 4) java.push("-Dcom.sun.jndi.rmiURLParsing=legacy")
    const tool = ["org.apache.cassandra.tools.NodeTool", "--port", String(jmxPort), ...args]
    const all = [...java, ...javaArguments(this.#directory, findJars()), ...tool]
    return (await promisify(execFile)(javaFor(CASSANDRA_MAJOR), all)).stdout
  }

  async stop(): Promise<void> {
    if (this.#process.exitCode === null && this.#process.signalCode === null) {
      const ended = new Promise((resolve) => this.#process.once("exit", resolve))
      this.#process.kill("SIGTERM")
      const timer = setTimeout(() => this.#process.kill("SIGKILL"), STOP_TIMEOUT_MS)
      await ended
      clearTimeout(timer)
    }
    rmSync(this.#directory, { recursive: true, force: true })
  }

  /** Returns the last part of Cassandra's log and console output. */
  #log(): string {
    const logs = ["system.log", "out.txt"].map((name) => join(this.#directory, name)).filter((path) => existsSync(path))
    return logs.map((path) => readFileSync(path, "utf8").slice(-2000)).join("\n")
  }

  async #untilReady(): Promise<void> {
    for (const deadlineMs = performance.now() + START_TIMEOUT_MS; ;) {
      try {
        const timeouts = { connectTimeoutMs: 30_000, requestTimeoutMs: 30_000 }
        const connection = await Connection.open({ host: this.address, port: 9042, protocolVersion: 4, ...timeouts })
        connection.close()
        return
      } catch (error) {
        if (error instanceof LoginRequiredError) return
        if (this.#process.exitCode !== null) throw new Error(`Cassandra exited: ${this.#log()}`, { cause: error })
        if (performance.now() > deadlineMs)
          throw new Error(`Cassandra is not responding on ${this.address}`, { cause: error })
      }
      await new Promise((resolve) => setTimeout(resolve, 250))
    }
  }
}

/** Returns the directory of the jars, and downloads them if they are missing. */
export function findJars(): string {
  const given = process.env["CASSANDRA_JARS"]
  if (given !== undefined) return given
  const lib = join(CACHE, "lib")
  const complete = join(CACHE, "complete")
  if (existsSync(complete)) return lib
  mkdirSync(CACHE, { recursive: true })
  const dependencies = [dependency("org.apache.cassandra", "cassandra-all", CASSANDRA_VERSION)]
  // Cassandra 3 needs Thrift to start and the Java driver for functions, but Maven does not fetch them with it.
  if (CASSANDRA_MAJOR < 4) {
    // The driver's own dependencies would replace Cassandra's version of Netty.
    const alone = "<exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>"
    dependencies.push(
      dependency("org.apache.cassandra", "cassandra-thrift", CASSANDRA_VERSION),
      dependency("com.datastax.cassandra", "cassandra-driver-core", "3.0.1", `<classifier>shaded</classifier>${alone}`),
    )
  }
  writeFileSync(
    join(CACHE, "pom.xml"),
    `<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion><groupId>oracle</groupId><artifactId>oracle</artifactId><version>1</version>` +
      `<dependencies>${dependencies.join("")}</dependencies></project>\n`,
  )
  console.log(`fetching Cassandra ${CASSANDRA_VERSION} with Maven`)
  execFileSync("mvn", ["-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=lib", "-DincludeScope=runtime"], {
    cwd: CACHE,
    stdio: "inherit",
  })
  writeFileSync(complete, "")
  return lib
}

function dependency(group: string, artifact: string, version: string, more = ""): string {
  return `<dependency><groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version>${more}</dependency>`
}

/** Settings that enable authentication and authorisation. Caching is off, so that grants take effect immediately. */
const LOGINS = [
  "authenticator: PasswordAuthenticator",
  "authorizer: CassandraAuthorizer",
  "network_authorizer: CassandraNetworkAuthorizer",
  "cidr_authorizer: { class_name: CassandraCIDRAuthorizer, parameters: { cidr_authorizer_mode: ENFORCE } }",
  "auth_cache_warming_enabled: false",
  "permissions_validity: 0ms",
  "roles_validity: 0ms",
  "credentials_validity: 0ms",
]

const PERIODIC_SYNC = [
  "commitlog_sync: periodic",
  CASSANDRA_MAJOR < 5 ? "commitlog_sync_period_in_ms: 10000" : "commitlog_sync_period: 10000ms",
]
const SETTINGS_BEFORE_5 = [
  "enable_materialized_views: true",
  "enable_user_defined_functions: true",
  // Before 3.11.5, SASI has no setting, and an unknown one stops the node.
  ...(/^3\.11\.[0-4]$/.test(CASSANDRA_VERSION) ? [] : ["enable_sasi_indexes: true"]),
]
const SETTINGS_SINCE_5 = [
  "allocate_tokens_for_local_replication_factor: 3",
  "materialized_views_enabled: true",
  "user_defined_functions_enabled: true",
  "sasi_indexes_enabled: true",
  "drop_compact_storage_enabled: true",
  "dynamic_data_masking_enabled: true",
  "memtable: { configurations: { skiplist: { class_name: SkipListMemtable }, trie: { class_name: TrieMemtable }, default: { inherits: trie } } }",
  "storage_compatibility_mode: NONE",
]

/** Returns cassandra.yaml. It enables every CQL feature, and disables whatever only slows down startup. */
function settings(directory: string, address: string, logins: boolean, tuning: Tuning): string {
  const data = join(directory, "data")
  return `${[
    "cluster_name: oracle",
    "num_tokens: 16",
    ...(logins ? LOGINS : ["authenticator: AllowAllAuthenticator", "authorizer: AllowAllAuthorizer"]),
    "role_manager: CassandraRoleManager",
    `partitioner: org.apache.cassandra.dht.${tuning.partitioner ?? "Murmur3Partitioner"}`,
    "disk_failure_policy: stop",
    "commit_failure_policy: stop",
    // Cassandra refuses a period in the other modes.
    ...(tuning.settings.some((line) => line.startsWith("commitlog_sync:")) ? [] : PERIODIC_SYNC),
    ...tuning.settings,
    `data_file_directories: [ ${data}/data ]`,
    `commitlog_directory: ${data}/commitlog`,
    `hints_directory: ${data}/hints`,
    `saved_caches_directory: ${data}/saved_caches`,
    `cdc_raw_directory: ${data}/cdc_raw`,
    `seed_provider: [ { class_name: org.apache.cassandra.locator.SimpleSeedProvider, parameters: [ { seeds: "${tuning.seed ?? address}" } ] } ]`,
    `listen_address: ${address}`,
    `rpc_address: ${address}`,
    "storage_port: 7000",
    "native_transport_port: 9042",
    "start_native_transport: true",
    `endpoint_snitch: ${tuning.snitch ?? "SimpleSnitch"}`,
    "auto_snapshot: false",
    ...(CASSANDRA_MAJOR < 5 ? SETTINGS_BEFORE_5 : SETTINGS_SINCE_5),
    ...(CASSANDRA_MAJOR < 5 ? [] : [`sstable: { selected_format: ${tuning.format ?? "bti"} }`]),
  ].join("\n")}\n`
}

function logging(directory: string): string {
  return `<configuration><appender name="F" class="ch.qos.logback.core.FileAppender"><file>${directory}/system.log</file><encoder><pattern>%-5level %date{ISO8601} %F:%L - %msg%n</pattern></encoder></appender><root level="\${log.level:-INFO}"><appender-ref ref="F"/></root></configuration>\n`
}

function javaArguments(directory: string, jars: string): string[] {
  const agent = readdirSync(jars).find((name) => /^jamm-.*\.jar$/.test(name))
  if (agent === undefined) throw new Error(`no jamm jar in ${jars}`)
  const modules = [
    ...EXPORTS.flatMap((name) => ["--add-exports", `${name}=ALL-UNNAMED`]),
    ...OPENS.flatMap((name) => ["--add-opens", `${name}=ALL-UNNAMED`]),
    "--add-opens",
    "jdk.management/com.sun.management.internal=ALL-UNNAMED",
  ]
  return [
    "-Xss256k",
    "-Djdk.attach.allowAttachSelf=true",
    // Java 8 has no modules.
    ...(CASSANDRA_MAJOR < 4 ? [] : modules),
    `-Dcassandra.config=file://${directory}/conf/cassandra.yaml`,
    `-Dlogback.configurationFile=file://${directory}/conf/logback.xml`,
    `-Dcassandra.logdir=${directory}`,
    `-Dcassandra.storagedir=${directory}/data`,
    // Flushing schema changes would dominate the running time, and the data is discarded after the run anyway.
    "-Dcassandra.test.flush_local_schema_changes=false",
    "-Dcassandra.skip_wait_for_gossip_to_settle=0",
    "-Dcassandra.ring_delay_ms=1000",
    "-Dcassandra.superuser_setup_delay_ms=0",
    `-javaagent:${join(jars, agent)}`,
    "-cp",
    `${directory}/conf:${jars}/*`,
  ]
}
