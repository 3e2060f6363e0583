// Connects to the cluster that `belvedere chaos` has started.
import { setTimeout as sleep } from "node:timers/promises"
import { Client, policies, types } from "cassandra-driver"

const MAX_ATTEMPTS = 200

export const client = new Client({
  contactPoints: (process.env.BELVEDERE_CONTACT_POINTS ?? "127.0.0.1").split(","),
  protocolOptions: { port: Number(process.env.BELVEDERE_PORT ?? 9042) },
  localDataCenter: process.env.BELVEDERE_DATA_CENTER ?? "datacenter1",
  socketOptions: { readTimeout: 2000 },
  policies: { reconnection: new policies.reconnection.ConstantReconnectionPolicy(200) },
})

/** Sends a statement until it succeeds, as many applications do. */
export async function execute(statement, values, level = "quorum") {
  for (let attempt = 1; ; attempt++) {
    try {
      return await client.execute(statement, values, { prepare: true, consistency: types.consistencies[level] })
    } catch (error) {
      if (attempt === MAX_ATTEMPTS) throw error
      await sleep(50)
    }
  }
}
