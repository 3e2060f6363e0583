// Measures the restart of a node with a large data set, from process start to the first row read. It restarts once
// after a clean stop, and once after kill -9 with a commit log to replay.
//
//   npm run bench -- restart [--gigabytes 5] [--rows 200000] [--unflushed 150000] [--address A]
//
// Only --rows rows are actually written. Their largest SSTable is then hard-linked under new file numbers until the
// table reaches --gigabytes, which takes no disk space. The node opens each link as a separate file. All of them are in
// the page cache, as they would be after restarting the process without rebooting the machine. --unflushed is the
// number of rows written just before the kill.
import { linkSync, readFileSync, statSync, writeFileSync } from "node:fs"
import { parseArgs } from "node:util"
import { sstablePath } from "../storage/directory/data-directory.ts"
import { decode, encode, withTable } from "../storage/directory/manifest.ts"
import { connectTo } from "./cql-connection.ts"
import { runLoad } from "./load.ts"
import { SCHEMA, rowsInOrder } from "./node-workloads.ts"
import { cpuTime, residentMiB } from "./process-cpu.ts"
import { printTable } from "./report.ts"
import { type ServerProcess, createBenchKeyspace, nodetool, startNode } from "./server-process.ts"
import { inDirectory } from "./storage-measure.ts"

const OPTIONS = {
  gigabytes: { type: "string", default: "5" },
  rows: { type: "string", default: "200000" },
  unflushed: { type: "string", default: "150000" },
  address: { type: "string", default: "127.64.1.1" },
} as const
const NOT_COMPACTED =
  "ALTER TABLE bench.rows WITH compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': 'false'}"
const KEY = "u000000007"

export async function benchRestart(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: OPTIONS })
  await inDirectory(async (directory) => {
    const start = (): Promise<ServerProcess> => startNode(values.address, null, ["--begin"], directory)
    let server = await start()
    const write = (rows: string): Promise<unknown> =>
      runLoad({
        ...server.target,
        ...rowsInOrder(Number(rows)),
        connections: 8,
        outstanding: 64,
        seconds: 0,
        warmSeconds: 0,
      })
    const restart = async (after: string): Promise<Record<string, string | number>> => {
      const startedMs = performance.now()
      server = await start()
      await readRow(server)
      const seconds = (performance.now() - startedMs) / 1000
      return { after, seconds, "CPU seconds": cpuTime(server.pid).allUs / 1e6, "resident MiB": residentMiB(server.pid) }
    }
    try {
      await createBenchKeyspace(server, [...SCHEMA, NOT_COMPACTED])
      await write(values.rows)
      await nodetool(values.address, "flush")
      await server.stop()
      console.log(`${values.gigabytes} GB in ${addLinks(`${directory}/data`, Number(values.gigabytes) * 1e9)} SSTables`)
      const clean = await restart("a clean stop")
      await write(values.unflushed)
      process.kill(server.pid, "SIGKILL")
      await server.stop()
      printTable([clean, await restart(`kill -9, ${values.unflushed} more rows`)])
    } finally {
      await server.stop()
    }
  })
}

async function readRow({ address, port }: ServerProcess): Promise<void> {
  const connection = await connectTo(address, port)
  const { rows } = await connection.query(`SELECT pk FROM bench.rows WHERE pk = '${KEY}'`)
  connection.close()
  if (rows.length === 0) throw new Error("a row is missing after the restart")
}

/** Adds `bytes` worth of hard links to the largest SSTable, lists them in the manifest, and returns their count. */
function addLinks(data: string, bytes: number): number {
  const manifest = `${data}/manifest`
  const state = decode(readFileSync(manifest), manifest)
  const pathOf = (id: number, number: number): string => sstablePath(`${data}/tables/${id}`, number)
  const files = state.tables.flatMap(({ id, sstables }) =>
    sstables.map((place) => ({ id, place, size: statSync(pathOf(id, place.number)).size })),
  )
  const [largest] = files.toSorted((a, b) => b.size - a.size)
  if (largest === undefined) throw new Error("too few rows for an SSTable")
  const { id, place, size } = largest
  const links = Array.from({ length: Math.ceil(bytes / size) }, (_, index) => ({
    ...place,
    number: state.nextNumber + index,
  }))
  for (const { number } of links) linkSync(pathOf(id, place.number), pathOf(id, number))
  const larger = withTable(state, id, (table) => ({ ...table, sstables: [...table.sstables, ...links] }))
  writeFileSync(manifest, encode({ ...larger, nextNumber: state.nextNumber + links.length }))
  return links.length
}
