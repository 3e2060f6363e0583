// Runs awkward-schemas.ts on real Cassandra, and saves its snapshot and its rows as testdata/schemas-VERSION.json.gz.
//
//   CASSANDRA_VERSION=3.11.3 CASSANDRA_JAVA=/opt/java8/bin/java node cluster-tests/sstables/record-schemas.ts
import { cpSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { ServerError } from "../../cli/client/response.ts"
import { CASSANDRA_VERSION, Cassandra } from "../oracle/cassandra.ts"
import { temporaryDirectory } from "../processes/launcher.ts"
import { type Answers, connect } from "./answers.ts"
import { AWKWARD_SCHEMAS, FLUSH } from "./awkward-schemas.ts"
import { saveRecording } from "./recordings.ts"

const JMX_PORT = 7301
const REPLICATION = "{'class': 'SimpleStrategy', 'replication_factor': 1}"

const directory = temporaryDirectory()
const cassandra = await Cassandra.startWith("127.0.0.77", {
  settings: [],
  java: [`-Dcassandra.jmx.local.port=${JMX_PORT}`],
})
try {
  const connection = await connect(cassandra.address)
  const unsent = new Map(Object.entries(AWKWARD_SCHEMAS).map(([keyspace, statements]) => [keyspace, [...statements]]))
  for (const keyspace of unsent.keys())
    await connection.query(`CREATE KEYSPACE ${keyspace} WITH replication = ${REPLICATION}`)
  // All keyspaces share each flush, because nodetool takes seconds to start.
  while ([...unsent.values()].some((statements) => statements.length > 0)) {
    for (const [keyspace, statements] of unsent) {
      await connection.query(`USE ${keyspace}`)
      try {
        for (let text = statements.shift(); text !== undefined && text !== FLUSH; text = statements.shift())
          await connection.query(text)
      } catch (error) {
        if (!(error instanceof ServerError)) throw error
        console.log(`${keyspace}: ${error.message}`)
        unsent.delete(keyspace)
        await connection.query(`DROP KEYSPACE ${keyspace}`)
      }
    }
    await cassandra.nodetool(JMX_PORT, ["flush"])
  }
  await cassandra.nodetool(JMX_PORT, ["snapshot", "-t", "moved"])
  const answers: Answers = {}
  for (const keyspace of unsent.keys()) {
    const { rows } = await connection.query(`SELECT * FROM ${keyspace}.t`)
    answers[keyspace] = rows.map((row) => row.map((value) => value?.toString("hex") ?? null))
  }
  connection.close()
  for (const path of [...unsent.keys(), "system", "system_schema"])
    cpSync(join(cassandra.dataDirectory, path), join(directory.path, "node1", path), {
      recursive: true,
      filter: (source) => !/\/system\/(?!local-|peers)/.test(source),
    })
  writeFileSync(join(directory.path, "answers.json"), JSON.stringify(answers))
  saveRecording(directory.path, `schemas-${CASSANDRA_VERSION}`)
} finally {
  await cassandra.stop()
  directory.remove()
}
