// Hosts an embedded cluster (the in-memory cluster of `startCluster`) by starting cluster-thread.ts. It runs in a
// worker thread of this process, or, if this Node.js is too old, in a child process under the Node.js that the package
// installs for itself. This file and start-cluster.ts must therefore run on Node.js 20.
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
  // Do not inherit the test process's Node.js options, such as its loaders.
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
