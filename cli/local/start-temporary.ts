// `BELVEDERE_TEMPORARY=1 belvedere start`: a cluster that belongs to the program that started it, such as a test run
// (control-api/). It uses free ports and a temporary directory. It stops and deletes its data when standard input
// closes, which happens even if that program is killed.
import { randomInt } from "node:crypto"
import { once } from "node:events"
import { mkdtempSync, rmSync } from "node:fs"
import { createServer } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { canBind } from "../../node/local/local-cluster.ts"
import { DEFAULTS } from "../../node/settings/config.ts"
import { retryWhileBusy } from "../../runtime/real/windows-files.ts"
import type { StartOptions } from "./start-options.ts"

/** Where only 127.0.0.1 exists, each of up to 100 nodes needs its own port of each kind. */
const PORTS_PER_KIND = 100
const PORTS_PER_BLOCK = 1 + 3 * PORTS_PER_KIND
/** The blocks end below 32768, where the ports of outgoing connections begin. */
const FIRST_PORT = 12_000
const BLOCKS = 64
const PORT_OPTIONS = ["nativePort", "listenPort", "adminPort"] as const

/** Resolves with the process's exit code. */
export async function startTemporary(
  options: StartOptions,
  runCluster: (options: StartOptions, stopRequest: Promise<unknown>) => Promise<number>,
): Promise<number> {
  const hasPorts = PORT_OPTIONS.some((name) => options[name] !== DEFAULTS[name])
  if (hasPorts || options.data !== ".belvedere" || options.shell === true)
    return fail("A temporary cluster (BELVEDERE_TEMPORARY=1) accepts no --data, --shell or port option.")
  const ports = await reservePorts(options)
  if (ports === null) return fail(`There are no free ports on ${options.firstAddress} for a temporary cluster.`)
  const data = mkdtempSync(join(tmpdir(), "belvedere-"))
  const inputClosed = once(process.stdin.resume(), "end").catch(() => undefined)
  try {
    return await runCluster({ ...options, ...ports, data }, inputClosed)
  } finally {
    retryWhileBusy(() => rmSync(data, { recursive: true, force: true }))
  }
}

function fail(message: string): number {
  process.stderr.write(message + "\n")
  return 1
}

/**
 * Reserves a block of ports by listening on its first one until the process exits. Another temporary cluster therefore
 * cannot take the ports of a node that has not started yet, or that a test has stopped.
 */
async function reservePorts({ nodes, firstAddress }: StartOptions): Promise<Partial<StartOptions> | null> {
  const firstBlock = randomInt(BLOCKS)
  for (let step = 0; step < BLOCKS; step++) {
    const base = FIRST_PORT + ((firstBlock + step) % BLOCKS) * PORTS_PER_BLOCK
    const lock = createServer((socket) => socket.destroy()).unref()
    if ((await once(lock.listen(base, "127.0.0.1"), "listening").catch(() => null)) === null) continue
    const ports = PORT_OPTIONS.map((name, index) => [name, base + 1 + index * PORTS_PER_KIND] as const)
    const needed = ports.flatMap(([, port]) => Array.from({ length: nodes }, (_, index) => port + index))
    const free = await Promise.all(needed.map((port) => canBind(firstAddress, port)))
    if (free.every(Boolean)) return Object.fromEntries(ports)
    lock.close()
  }
  return null
}
