// Calls every route under /v1/ on a real cluster, and validates each response against the OpenAPI description.
import { Ajv2020 } from "ajv/dist/2020.js"
import { types } from "cassandra-driver"
import { afterAll, beforeAll, expect, test } from "vitest"
import { OPENAPI } from "../../cli/local/control/openapi.ts"
import { FAULT_USAGE } from "../../node/faults/fault-parser.ts"
import { readControlEndpoint } from "../../node/local/control-endpoint.ts"
import { FIRST_ADDRESS } from "../processes/cluster.ts"
import { type Launched, launch, temporaryDirectory } from "../processes/launcher.ts"
import { withClient } from "../release/installed.ts"
import { describedOperations, schemaOf } from "./control-api.ts"

const OPERATIONS = describedOperations()
const CONTACT = `${FIRST_ADDRESS}:9042`
const POLL = { timeout: 120_000, interval: 100 }
const AT_ALL = { consistency: types.consistencies.all, readTimeout: 120_000 }
const ajv = new Ajv2020({ removeAdditional: "all", formats: { int64: true } })
const succeeded = new Set<string>()
let data: ReturnType<typeof temporaryDirectory>
let cluster: Launched

beforeAll(async () => {
  data = temporaryDirectory()
  cluster = await launch("belvedere start", data.path, FIRST_ADDRESS, ["--empty"], ["--write-timeout", "60000"])
})
afterAll(async () => {
  cluster?.process.kill("SIGTERM")
  await cluster?.exit
  data.remove()
})

async function call(request: string, body?: unknown, status = 200): Promise<Record<string, unknown>> {
  const { url, token } = readControlEndpoint(data.path)!
  const [method, path] = request.split(" ") as [string, string]
  const headers = { authorization: `Bearer ${token}` }
  const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) })
  const result = (await response.json()) as Record<string, unknown>
  expect(response.status, `${request}: ${JSON.stringify(result)}`).toBe(status)
  const operation = OPERATIONS.find(({ route }) =>
    new RegExp(`^${route.replaceAll(/\{\w+\}/g, "[^/]+")}(\\?|$)`).test(request),
  )!
  expectValid(schemaOf(operation.responses[status === 200 ? "200" : "4XX"]), result)
  if (status === 200 && body !== undefined) expectValid(schemaOf(operation.requestBody), body)
  if (status === 200) succeeded.add(operation.route)
  return result
}

function expectValid(schema: object, value: unknown): void {
  const described = structuredClone(value)
  expect(ajv.validate(schema, described), ajv.errorsText()).toBe(true)
  expect(described, "the validator removes fields that are not described").toEqual(value)
}

async function events(after = 0): Promise<{ number: number; node: string | null; text: string }[]> {
  return (await call(`GET /v1/events?after=${after}`))["events"] as never
}

const execute = (statement: string): Promise<types.ResultSet> =>
  withClient(CONTACT, (client) => client.execute(statement, [], AT_ALL))

test("the cluster describes itself and its API", async () => {
  expect(await call("GET /v1/openapi.json")).toEqual(OPENAPI)
  expect(await call("GET /v1/cluster")).toMatchObject({
    contactPoints: (cluster.report as { contactPoints: string[] }).contactPoints,
    localDataCenter: "datacenter1",
    dataDirectory: data.path,
  })
  expect(await call("GET /v1/nodes")).toMatchObject({ nodes: cluster.pids.map((pid) => ({ pid, state: "running" })) })
  await execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
  await execute("CREATE TABLE ks.t (k int PRIMARY KEY)")
})

test("every route needs the token", async () => {
  for (const { route } of OPERATIONS) {
    const [method, path] = route.split(" ") as [string, string]
    expect((await fetch(readControlEndpoint(data.path)!.url + path, { method })).status, route).toBe(403)
  }
})

test.each([
  ["POST /v1/faults", ["delay", "1ms"], 400, "must be a JSON object"],
  ["POST /v1/faults", { command: ["delay", 1] }, 400, "list of strings"],
  ["POST /v1/faults", { command: "partition node9" }, 400, "there is no node9"],
  ["POST /v1/faults", { command: 'reply --applied --statement "a' }, 400, "unclosed"],
  ["POST /v1/heal", { fault: [1] }, 400, 'unknown field "fault"'],
  ["POST /v1/heal", { faults: null }, 400, "list of fault ids"],
  ["POST /v1/heal", { nodes: ["2"] }, 400, "list of names"],
  ["POST /v1/reset", { keyspace: "ks" }, 400, "no fields"],
  ["POST /v1/snapshots", { name: "../up" }, 400, "Invalid snapshot name"],
  ["GET /v1/events?after=x", undefined, 400, "whole number"],
  ["DELETE /v1/faults/999", undefined, 404, "no active fault"],
  ["GET /v1/nodes/node9", undefined, 404, "there is no node9"],
  ["POST /v1/nodes/node1/constructor", undefined, 404, "start, stop"],
  ["POST /v1/nodes/node1/resume", undefined, 409, "not paused"],
])("%s with %j is refused", async (request, body, status, message) => {
  expect((await call(request, body, status))["error"]).toContain(message)
})

test("each documented reply rule can be added, listed and deleted", async () => {
  for (const [example] of FAULT_USAGE.filter(([text]) => text.startsWith("reply"))) {
    const command = example.replaceAll(/[[\]]/g, "")
    const { id } = await call("POST /v1/faults", { command })
    expect(await call("GET /v1/faults")).toEqual({ faults: [{ id, command }] })
    await call(`DELETE /v1/faults/${id}`)
  }
})

test("a write is applied although it times out, and healing the spent rule is no error", async () => {
  const { id } = await call("POST /v1/faults", {
    command: ["reply", "--statement", "INTO ks.t", "--applied", "--once"],
  })
  await expect(execute("INSERT INTO ks.t (k) VALUES (1)")).rejects.toMatchObject({ writeType: "SIMPLE" })
  expect((await execute("SELECT * FROM ks.t WHERE k = 1")).rowLength).toBe(1)
  await call("POST /v1/heal", { faults: [id] })
})

test("heal touches only what it is given, and everything if it is given nothing", async () => {
  const fault = await call("POST /v1/faults", { command: "delay 1ms" })
  await call("POST /v1/nodes/node2/pause")
  await call("POST /v1/nodes/node3/kill")
  await call("POST /v1/heal", { faults: [], nodes: ["node2"] })
  expect(await call("GET /v1/faults")).toEqual({ faults: [fault] })
  expect(await call("GET /v1/nodes")).toMatchObject({ nodes: [{}, { isPaused: false }, { state: "stopped" }] })
  await call("POST /v1/heal")
  expect(await call("GET /v1/faults")).toEqual({ faults: [] })
  expect(await call("GET /v1/nodes/node3")).toMatchObject({ state: "running" })
})

test("when heal responds, the nodes of a partition have marked each other as up", async () => {
  const before = (await events()).at(-1)!.number
  const { id } = await call("POST /v1/faults", { command: "partition node3" })
  await expect
    .poll(() => events(before), POLL)
    .toContainEqual(expect.objectContaining({ node: "node1", text: "marks node3 as down" }))
  const { nodes } = (await call("GET /v1/nodes")) as { nodes: { address: string }[] }
  await call("POST /v1/heal", { faults: [id] })
  const reports = nodes.map(async ({ address }) => (await fetch(`http://${address}:7199/watch`)).json())
  for (const report of await Promise.all(reports)) expect(report).toHaveProperty("up.length", 3)
})

test("ending a disk fault restarts the node that it has stopped", async () => {
  const stoppedBy = async (): Promise<unknown> => (await call("GET /v1/nodes/node3"))["stoppedBy"]
  const { id } = await call("POST /v1/faults", { command: "disk-error node3" })
  await withClient(CONTACT, (client) => client.execute("INSERT INTO ks.t (k) VALUES (2)").catch(() => undefined))
  await expect.poll(stoppedBy, POLL).not.toBeNull()
  await call(`DELETE /v1/faults/${id}`)
  expect(await stoppedBy()).toBeNull()
})

test("a reset deletes the data and keeps the snapshots", async () => {
  await call("POST /v1/snapshots", { name: "before" })
  await call("POST /v1/snapshots", { name: "before" }, 409)
  await call("POST /v1/reset")
  await expect(execute("SELECT * FROM ks.t")).rejects.toThrow("does not exist")
  expect(await call("GET /v1/snapshots")).toEqual({ snapshots: [{ name: "before" }] })
})

test("a node is added and removed", async () => {
  expect(await call("POST /v1/nodes")).toMatchObject({ name: "node4", state: "running" })
  await call("POST /v1/nodes/node4/remove")
  await call("POST /v1/heal", { nodes: ["node4"] })
  await call("GET /v1/nodes/node4", undefined, 404)
})

test("the tests above have validated a response of every route", () => {
  expect(succeeded).toEqual(new Set(OPERATIONS.map(({ route }) => route)))
})
