// Starts cluster-thread.ts: as a thread of this process, or in a child process under the private Node.js if this one is
// too old. This file and start-cluster.ts must therefore run on Node.js 20.
import { fork } from "node:child_process"
import type { EventEmitter } from "node:events"
import { fileURLToPath } from "node:url"
import { Worker } from "node:worker_threads"
import { isNodeTooOld, privateNode } from "../../node/launcher/private-node.mjs"

export interface ClusterHost {
  /** Emits "message", "error" and "exit". */
  readonly events: EventEmitter
  send(message: unknown[]): void
  stop(): Promise<void>
}

export function startHost(workerData: object): ClusterHost {
  if (isNodeTooOld()) return startProcess(workerData)
  // The options of the test's process, such as its loaders, are not meant for the cluster.
  const worker = new Worker(modulePath("cluster-thread"), { workerData, execArgv: [] })
  return {
    events: worker,
    send: (message) => worker.postMessage(message),
    stop: async () => void (await worker.terminate()),
  }
}

function startProcess(workerData: object): ClusterHost {
  const args = [modulePath("cluster-thread"), JSON.stringify(workerData)]
  const child = fork(modulePath("cluster-process"), args, {
    execPath: privateNode(),
    execArgv: [],
    serialization: "advanced",
  })
  const closed = new Promise<void>((resolve) => child.once("close", () => resolve()))
  return {
    events: child,
    send: (message) => void child.send(message),
    stop: () => {
      child.kill("SIGKILL")
      return closed
    },
  }
}

function modulePath(name: string): string {
  return fileURLToPath(new URL(`./${name}${import.meta.url.endsWith(".ts") ? ".ts" : ".js"}`, import.meta.url))
}
