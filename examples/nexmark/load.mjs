// Writes events to a running cluster that has the tables of schema.cql.
import { Client } from "cassandra-driver"
import { events, insert, labels } from "./events.mjs"

const [count = 10_000, seed = 1] = process.argv.slice(2).map(Number)
if (![count, seed].every((number) => Number.isSafeInteger(number) && number >= 0)) {
  process.stderr.write("usage: node load.mjs [EVENTS [SEED]], both whole numbers\n")
  process.exit(2)
}

const client = new Client({
  contactPoints: (process.env.BELVEDERE_CONTACT_POINTS ?? "127.0.0.1").split(","),
  protocolOptions: { port: Number(process.env.BELVEDERE_PORT ?? 9042) },
  localDataCenter: process.env.BELVEDERE_DATA_CENTER ?? "datacenter1",
})
try {
  await insert(client, labels(count))
  await insert(client, events(count, seed))
  process.stdout.write(`Wrote ${count} events.\n`)
} finally {
  await client.shutdown()
}
