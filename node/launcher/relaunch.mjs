// @ts-check
// Runs the command again under the private Node.js. Older versions cannot replace their own process, so this one stays
// as a wrapper: it forwards stop signals, and it ends in the same way as its child.
//
// SIGKILL cannot be forwarded. The child therefore holds a pipe from the wrapper and kills itself when the pipe closes.
import { spawn } from "node:child_process"
import { Socket } from "node:net"
import { privateNode } from "./private-node.mjs"
import { STOP_SIGNALS, onNpmGone } from "./stop-requests.mjs"

const WRAPPER_PIPE_FD = 3

/** @param {string} script */
export function relaunch(script) {
  let executable
  try {
    executable = privateNode()
  } catch (error) {
    return fail(/** @type {Error} */ (error))
  }
  const child = spawn(executable, [script, ...process.argv.slice(2)], {
    stdio: ["inherit", "inherit", "inherit", "pipe"],
    env: { ...process.env, BELVEDERE_RELAUNCHED: "1" },
  })
  // On Windows the console signals the child too, and a forwarded signal would kill it before it has drained.
  for (const signal of STOP_SIGNALS) process.on(signal, () => process.platform === "win32" || child.kill(signal))
  onNpmGone(() => child.kill("SIGTERM"))
  child.on("error", fail)
  child.on("exit", (code, signal) => {
    if (signal !== null) {
      process.removeAllListeners(signal)
      process.kill(process.pid, signal)
    }
    process.exit(code ?? 1)
  })
}

/** Called in the child. */
export function endWithWrapper() {
  delete process.env["BELVEDERE_RELAUNCHED"]
  const pipe = new Socket({ fd: WRAPPER_PIPE_FD })
  pipe.on("error", () => undefined).on("close", () => process.kill(process.pid, "SIGKILL"))
  pipe.resume().unref()
}

/** @param {Error} error */
function fail({ message }) {
  console.error(message)
  process.exit(1)
}
