// Measures the cost of authorisation and TLS. It starts three independent nodes (open, with authorisation, and with TLS
// as well), loads them in turn, and compares their main-thread CPU time per request.
//
//   npm run bench -- security [--seconds 2] [--rounds 5]
import { parseArgs } from "node:util"
import { makeCertificates } from "../runtime/testdata/certificates.ts"
import { runLoad } from "./load.ts"
import { SCHEMA, workloads } from "./node-workloads.ts"
import { median } from "./report.ts"
import { type ServerProcess, createBenchKeyspace, startNode } from "./server-process.ts"

const KEYS = 20_000
const LOGINS = [
  "--authenticator",
  "PasswordAuthenticator",
  "--authorizer",
  "CassandraAuthorizer",
  "--default-superuser",
]
/** The load runs as an ordinary role, because a superuser skips the permission checks. */
const ROLE = ["CREATE ROLE app WITH LOGIN = true AND PASSWORD = 'app'", "GRANT SELECT, MODIFY ON KEYSPACE bench TO app"]

export async function benchSecurity(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: { seconds: { type: "string", default: "2" }, rounds: { type: "string", default: "5" } },
  })
  const certificates = makeCertificates()
  const kinds = {
    open: [],
    authorised: LOGINS,
    tls: [
      ...LOGINS,
      "--client-encryption-options",
      `{enabled: true, optional: true, keystore: ${certificates.server}}`,
    ],
  }
  const servers = new Map<string, ServerProcess>()
  try {
    for (const [name, args] of Object.entries(kinds)) {
      servers.set(name, await startNode(`127.0.84.${servers.size + 1}`, null, ["--begin", ...args]))
      await createBenchKeyspace(servers.get(name)!, name === "open" ? SCHEMA : [...SCHEMA, ...ROLE])
    }
    process.env["BENCH_LOGIN"] = "app:app"
    for (const { name: workload, query, values: bound, fill } of workloads(KEYS).filter(
      ({ name }) => name === "write" || name === "read",
    )) {
      const micros = new Map([...servers.keys()].map((name) => [name, [] as number[]]))
      for (let round = 0; round < Number(values.rounds); round++) {
        for (const [name, { target }] of servers) {
          const shape = { ...target, connections: 8, outstanding: 128, isEncrypted: name === "tls" }
          if (round === 0 && fill !== undefined) await runLoad({ ...shape, ...fill, seconds: 0, warmSeconds: 0 })
          const { serverMainUs } = await runLoad({
            ...shape,
            query,
            values: bound,
            seconds: Number(values.seconds),
            warmSeconds: round === 0 ? 2 : 0.2,
          })
          micros.get(name)!.push(serverMainUs ?? NaN)
        }
      }
      for (const [name, all] of micros)
        console.log(
          `${workload}, ${name}: ${median(all).toFixed(2)} us (${all.map((each) => each.toFixed(2)).join(" ")})`,
        )
    }
  } finally {
    await Promise.all([...servers.values()].map((server) => server.stop()))
    certificates.remove()
  }
}
