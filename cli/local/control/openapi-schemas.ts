// The JSON schemas of the control API's requests and responses.
import { FAULT_USAGE } from "../../../node/faults/fault-parser.ts"
import { REPLY_ERRORS } from "../../../node/faults/reply-rule.ts"

const STRING = { type: "string" }
const FAULT_SYNTAX = [
  "The arguments of `belvedere fault`, as a list, or as one line in which double quotes keep spaces in an argument.",
  FAULT_USAGE.map(([example, effect]) => `- \`${example}\`: ${effect}`).join("\n"),
  `\`--error\` accepts ${REPLY_ERRORS.join(", ")}.`,
].join("\n\n")

export const SCHEMAS = {
  Cluster: record({
    version: field("string", "The version of Belvedere."),
    dataDirectory: STRING,
    contactPoints: list(field("string", "A node's `address:port` for drivers. Stopped nodes are included.")),
    localDataCenter: nullable("string", "The first node's data centre, or null if no node responds."),
  }),
  Node: record({
    name: field("string", "For example `node2`."),
    address: STRING,
    nativePort: field("integer", "The port for drivers."),
    adminPort: field("integer", "The port for nodetool, metrics and the console."),
    dataCenter: field("string", "For example `datacenter1`."),
    state: { type: "string", enum: ["stopped", "starting", "running", "stopping"] },
    isPaused: field("boolean", "Whether the process is suspended."),
    pid: nullable("integer", "Null while the node is stopped."),
    stoppedBy: nullable("string", "Why a running node rejects clients, such as a disk failure."),
    lastEnd: {
      ...record({
        code: nullable("integer", "The exit code, or null after a signal."),
        signal: nullable("string", "For example `SIGKILL`."),
        atMs: field("number", "Milliseconds since 1970."),
        wasAsked: field("boolean", "False if the process exited unexpectedly."),
      }),
      ...nullable("object", "How the node's previous process ended, or null if it had none."),
    },
  }),
  NodeList: record({ nodes: list(reference("Node")) }),
  Fault: {
    ...record({
      id: field("integer", "Not reused while the cluster runs."),
      command: STRING,
      done: field("string", "Only for a new fault that damages a file: a message that names the file."),
    }),
    required: ["id", "command"],
  },
  FaultList: record({ faults: list(reference("Fault")) }),
  FaultRequest: {
    ...record({ command: { description: FAULT_SYNTAX, oneOf: [STRING, list(STRING)] } }),
    additionalProperties: false,
    examples: [{ command: "reply --table shop.carts --applied --once" }],
  },
  HealRequest: {
    type: "object",
    description: "With neither field, everything is healed. Faults and nodes that no longer exist are skipped.",
    properties: {
      faults: list(field("integer", "The id of a fault to end.")),
      nodes: list(field("string", "A node to start or resume, or a data centre for all its nodes.")),
    },
    additionalProperties: false,
  },
  SnapshotRequest: { ...record({ name: field("string", "A portable file name.") }), additionalProperties: false },
  Snapshot: record({ name: STRING }),
  SnapshotList: record({ snapshots: list(reference("Snapshot")) }),
  Event: record({
    number: field("integer", "Increases by one with each event."),
    atMs: { ...field("integer", "Milliseconds since the Unix epoch."), format: "int64" },
    node: nullable("string", "The node that reported the event, or null for a command."),
    text: field("string", "A message whose wording may change."),
  }),
  EventList: record({ events: list(reference("Event")) }),
  Done: record({ done: field("string", "A message whose wording may change.") }),
  Error: record({ error: field("string", "A message whose wording may change.") }),
  Description: field("object", "An OpenAPI 3.1 document."),
}

export function reference(name: string): object {
  return { $ref: `#/components/schemas/${name}` }
}

function record(properties: Record<string, object>): object {
  return { type: "object", required: Object.keys(properties), properties }
}

function list(items: object): object {
  return { type: "array", items }
}

function field(type: string, description: string): object {
  return { type, description }
}

function nullable(type: string, description: string): object {
  return { type: [type, "null"], description }
}
