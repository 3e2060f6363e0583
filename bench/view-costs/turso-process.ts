// Serves one Turso database to peers.ts. It has a process of its own, because a view that it cannot maintain may abort it.
import { type Embedded, TURSO_MODULE, type TursoRequest, type TursoResponse, applyTo } from "./peers.ts"

const { Database } = (await import(TURSO_MODULE)) as { Database: new (path: string, options: object) => Embedded }
const database = new Database(process.argv[2] as string, { experimental: ["views"] })
database.exec("PRAGMA synchronous = OFF")

process.on("message", (request: TursoRequest) => {
  try {
    const before = process.cpuUsage()
    const rows = typeof request === "string" ? database.prepare(request).all() : void applyTo(database, request)
    const { user, system } = process.cpuUsage(before)
    process.send?.({ rows: rows?.map(Object.values) ?? [], cpuUs: user + system } satisfies TursoResponse)
  } catch (error) {
    process.send?.(String(error))
  }
})
