import { spawnSync } from "node:child_process"
import { join } from "node:path"
import { Command } from "commander"
import { expect, test } from "vitest"
import { type TranslatedArgs, translateJvmOptions } from "./jvm-options.ts"
import { addNodeOptions } from "./node-options.ts"

function translate(line: string): TranslatedArgs {
  const program = new Command("belvedere")
  addNodeOptions(program.command("node"))
  program.command("start").option("--native-port <port>").option("--empty")
  program.command("nodetool")
  return translateJvmOptions(program, line.split(" "))
}

test.each([
  ["nodetool -Dcom.sun.jndi.rmiURLParsing=legacy -h a status", "nodetool -h a status"],
  ["-Xmx1G nodetool status -r -XX:+UseG1GC -Xint -javaagent:/a.jar", "nodetool status -r"],
  ["nodetool -Dcassandra.join_ring=false info", "nodetool info"],
  ["node --testing -Dname -Xms1G --rack r", "node --testing --rack r"],
  ["node -Dcassandra.replace_address_first_boot=10.0.0.1", "node --replace 10.0.0.1"],
  ["node -Dcassandra.replace_address=", "node"],
  ["node --rack r -Dcassandra.join_ring=false", "node --no-join-ring --rack r"],
  ["node -Dcassandra.join_ring=false -Dcassandra.join_ring=TRUE", "node"],
  ["node -Dcassandra.config=file:///a%20b/c.yaml", "node --config /a b/c.yaml"],
  ["node -Dcassandra.config=conf/c.yaml", "node --config conf/c.yaml"],
  ["node -Dcassandra.storage_port=1 -Dcassandra.storagedir=/d", "node --listen-port 1 --data /d"],
  [
    "start --empty -Dcassandra.native_transport_port=1 -Dcassandra.releaseVersion=4.1",
    "start --native-port 1 --empty -- --release-version 4.1",
  ],
  ["start -- --rack r -Dcassandra.config=c.yaml", "start -- --config c.yaml --rack r"],
])("%s", (line, expected) => {
  const { args, warnings } = translate(line)
  expect({ line: args.join(" "), warnings }).toEqual({ line: expected, warnings: [] })
})

test.each([
  "nodetool -pw -Xsecret status",
  "nodetool -pw -Dsecret=1 status",
  "nodetool getendpoints ks t -- -Da.b=c",
  "nodetool -D -X",
  "node --cluster-name -Da.b=c",
])("values and operands stay: %s", (line) => {
  expect(translate(line).args.join(" ")).toBe(line)
})

test("properties without effect are named, without their values", () => {
  expect(translate("node -Dcassandra.ring_delay_ms=0 -Djavax.net.ssl.keyStorePassword=secret").warnings).toEqual([
    "the security property -Djavax.net.ssl.keyStorePassword has no effect",
    "these system properties have no effect: cassandra.ring_delay_ms",
  ])
  expect(translate("nodetool -Dssl.enable=true status").warnings).toEqual([
    "the security property -Dssl.enable has no effect",
  ])
})

test("a node does not start without the configuration that a property asks for", () => {
  expect(() => translate("node -Dcassandra.settings.authenticator=PasswordAuthenticator")).toThrow("cassandra.yaml")
  expect(() => translate("node -Dcassandra.config=http://config/cassandra.yaml")).toThrow("must be a path")
})

test("the command line applies the translation", () => {
  const launch = join(import.meta.dirname, "../../node/launch.mjs")
  const args = [launch, "node", "-Xmx1G", "-Dssl.enable=true", "-Dcassandra.config=file:///missing/cassandra.yaml"]
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" })
  expect(stderr).toMatch(/^warning: .*ssl\.enable.*\nerror: \/missing\/cassandra\.yaml/)
  expect(status).toBe(1)
})
