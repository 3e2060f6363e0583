import { once } from "node:events"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { expect, onTestFinished, test, vi } from "vitest"
import { COMMAND_SCOPES } from "./command-scopes.ts"
import { nodetoolCommand, runNodetool } from "./nodetool.ts"

test("every command has one scope", () => {
  const names = nodetoolCommand().commands.map((command) => command.name())
  expect(Object.values(COMMAND_SCOPES).join(" ").split(/\s+/).sort()).toEqual(names.sort())
})

test.for([
  { args: "drain --machine", code: 0, sent: "123", text: "== node3" },
  { args: "drain", code: 0, sent: "1", text: "omits node2 (-p 2), node3 (-p 3)" },
  { args: "drain", fails: "/machine", status: 404, code: 0, sent: "1", text: "" },
  { args: "--machine drain", fails: "/nodes/2/", status: 502, code: 2, sent: "13", text: "failed on node2" },
  { args: "--machine flush", fails: "/operations", status: 400, code: 2, sent: "23", text: "failed on node1" },
  { args: "--machine flush", members: "1234", code: 2, sent: "123", text: "not reached: 4" },
  { args: "--machine compact", code: 2, sent: "12", text: "cancelled, and has not run on node3" },
  { args: "flush", adminPorts: [1], code: 0, sent: "1", text: "omits 2, 3: name the admin port of each with -p" },
  { args: "--machine flush", adminPorts: [1], code: 2, sent: "1", text: "each with -p" },
  { args: "--machine endload k t", code: 0, sent: "1", text: "" },
])(
  "$args exits with $code: $text",
  async ({ args, fails = "none", status = 200, members = "123", adminPorts = [1, 2, 3], code, sent, text }) => {
    const reached: string[] = []
    const server = createServer(({ url = "" }, response) => {
      if (url.startsWith(fails)) return void response.writeHead(status).end('{"error": "refused"}')
      const endpoint = /^\/nodes\/(\d)/.exec(url)?.[1] ?? "1"
      if (url.includes("/operations/")) reached.push(endpoint)
      const cancelled = { compact: reached.includes("2") ? 2 : 1 }
      response.end(JSON.stringify({ endpoint, adminPorts, cancelled, index: 0, members: members.split(""), left: [] }))
    })
    await once(server.listen(0, "127.0.0.1"), "listening")
    let printed = ""
    for (const stream of [process.stdout, process.stderr])
      vi.spyOn(stream, "write").mockImplementation((more) => Boolean((printed += String(more))))
    onTestFinished(() => {
      vi.restoreAllMocks()
      server.close()
      process.exitCode = 0
    })
    await runNodetool(["-p", String((server.address() as AddressInfo).port), ...args.split(" ")])
    expect([process.exitCode ?? 0, reached.sort().join("")]).toEqual([code, sent])
    expect(printed).toContain(text)
  },
)
