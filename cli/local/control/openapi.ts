// The OpenAPI description of v1-routes.ts. control-api/openapi.json is a copy, which openapi.test.ts rewrites when it
// runs with UPDATE_GOLDENS=1.
import { NODE_VERBS } from "./node-actions.ts"
import { SCHEMAS, reference } from "./openapi-schemas.ts"

type SchemaName = keyof typeof SCHEMAS

const NODE = inPath("node", { type: "string", examples: ["node2"] })

const PATHS = {
  "/v1/openapi.json": { get: operation("getDescription", "Get this description", "Description") },
  "/v1/cluster": { get: operation("getCluster", "Get what a driver needs to connect", "Cluster") },
  "/v1/nodes": {
    get: operation("listNodes", "List the nodes", "NodeList"),
    post: operation("addNode", "Add a node, and wait until it has bootstrapped", "Node"),
  },
  "/v1/nodes/{node}": { get: operation("getNode", "Get one node", "Node", { parameters: [NODE] }) },
  "/v1/nodes/{node}/{action}": {
    post: operation("commandNode", "Perform an action on a node", "Done", {
      description:
        "`stop` drains the node, and `kill` does not. `pause` suspends the process with its sockets open. `replace` " +
        "deletes the node's data and streams it from the others. `remove` takes the node out of the ring for good. " +
        "The other actions also take a data centre as `node`, and act on all its nodes.",
      parameters: [
        NODE,
        inPath("action", { type: "string", enum: NODE_VERBS }),
        {
          name: "on-stale-data",
          in: "query",
          description: "For `start` and `restart`: the node's `--on-stale-data` option, for this start only.",
          schema: { type: "string", enum: ["replace", "keep"] },
        },
      ],
    }),
  },
  "/v1/faults": {
    get: operation("listFaults", "List the active faults", "FaultList"),
    post: operation("addFault", "Inject a network, clock, disk or reply fault", "Fault", {
      requestBody: { required: true, content: json("FaultRequest") },
    }),
  },
  "/v1/faults/{id}": {
    delete: operation("healFault", "End one active fault, as /v1/heal does", "Done", {
      parameters: [inPath("id", { type: "integer" })],
    }),
  },
  "/v1/heal": {
    post: operation("heal", "End faults, and start or resume nodes", "Done", {
      description:
        "A node that one of these disk faults has stopped is restarted. Unless a network or disk fault remains, the " +
        "response waits until the serving nodes have marked each other as up. It does not wait for hints or repair.",
      requestBody: { content: json("HealRequest") },
    }),
  },
  "/v1/reset": {
    post: operation("reset", "Delete all data, schema and faults, and restart the nodes", "Done", {
      description: "Snapshots are kept. The `--init` scripts do not run again.",
    }),
  },
  "/v1/snapshots": {
    get: operation("listSnapshots", "List the snapshots", "SnapshotList"),
    post: operation("takeSnapshot", "Copy the data of all nodes at one point in time", "Done", {
      description: "`belvedere cluster fork NAME` starts another cluster from the copy.",
      requestBody: { required: true, content: json("SnapshotRequest") },
    }),
  },
  "/v1/events": {
    get: operation("listEvents", "List recent commands, node failures, and peers marked up or down", "EventList", {
      parameters: [
        {
          name: "after",
          in: "query",
          description: "The number of the last event that the caller has seen.",
          schema: { type: "integer", minimum: 0, default: 0 },
        },
      ],
    }),
  },
}

export const OPENAPI = {
  openapi: "3.1.0",
  info: {
    title: "Belvedere control API",
    version: "1",
    description:
      "Controls a local test cluster. The file cluster.json in its data directory holds the `url` and the `token`. " +
      "A response is sent when the operation has finished. Later releases may add routes and fields, but remove none.",
    license: { name: "Apache-2.0", identifier: "Apache-2.0" },
  },
  security: [{ token: [] }],
  paths: PATHS,
  components: {
    securitySchemes: { token: { type: "http", scheme: "bearer" } },
    responses: {
      Error: {
        description:
          "400: invalid input. 403: a missing or wrong token. 404: an unknown path, node, action or fault id. " +
          "405: a wrong method. 409: the operation failed. 413: a body over 1 MiB.",
        content: json("Error"),
      },
    },
    schemas: SCHEMAS,
  },
}

function operation(operationId: string, summary: string, response: SchemaName, details: object = {}): object {
  const responses = {
    200: { description: "Success", content: json(response) },
    "4XX": { $ref: "#/components/responses/Error" },
  }
  return { operationId, summary, ...details, responses }
}

function inPath(name: string, schema: object): object {
  return { name, in: "path", required: true, schema }
}

function json(name: SchemaName): object {
  return { "application/json": { schema: reference(name) } }
}
