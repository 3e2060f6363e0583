// @ts-check
// How a process that was started in a terminal or by npm is asked to stop: by a signal, or because npm is gone.
//
// npm runs a script through a shell and passes SIGINT and SIGTERM to that shell alone. The scripts in package.json
// begin with "exec", so that the shell becomes this process. That is not enough when npm is killed or its terminal
// hangs up, nor for npx, whose shell stays. In those cases the parent process changes, which counts as a request.
// A process that was put into the background on purpose also loses its parent, so the rule applies only to scripts
// that consist of this command alone.

/** @type {readonly NodeJS.Signals[]} */
export const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"]
const PARENT_CHECK_MS = 200
const ONLY_THIS_COMMAND = /^(exec )?('?belvedere'?|node node\/launch\.mjs)( [^&]*)?$/

/** @param {() => void} listener */
export function onNpmGone(listener) {
  if (!ONLY_THIS_COMMAND.test(process.env["npm_lifecycle_script"] ?? "")) return
  const parent = process.ppid
  const timer = setInterval(() => {
    if (process.ppid === parent) return
    clearInterval(timer)
    listener()
  }, PARENT_CHECK_MS)
  timer.unref()
}
