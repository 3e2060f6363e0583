// The rules of Windows' file systems that POSIX systems do not have.
//
// - Virus scanners and indexers open new files for a moment. Until they close them, renaming, removing or opening such
//   a file can fail, so these operations are retried.
// - Some characters and device names cannot be used in file names.
// - A file that is open for appending cannot be truncated, and a directory cannot be synced (real-disk.ts).
// - A rename fails if its target is open, or if it moves a directory with an open file. Callers close them first.
//   Node.js opens files so that they can themselves be renamed and removed while they are open.
export const IS_WINDOWS = process.platform === "win32"

const BUSY_CODES: ReadonlySet<string | undefined> = new Set(["EPERM", "EBUSY", "EACCES", "ENOTEMPTY"])
/** The pause doubles from 1 ms up to this, which makes about a second in all. */
const LAST_PAUSE_MS = 512

/** Runs a file operation. On Windows, blocks and retries it for up to a second while the file may be in use. */
export function retryWhileBusy<T>(operation: () => T): T {
  for (let pauseMs = 1; ; pauseMs *= 2) {
    try {
      return operation()
    } catch (error) {
      if (!IS_WINDOWS || pauseMs > LAST_PAUSE_MS || !BUSY_CODES.has((error as NodeJS.ErrnoException).code)) throw error
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseMs)
    }
  }
}

/**
 * Returns the reason why Windows does not allow this file name, or null if it does. Node.js can create some of these
 * names, but other programs then cannot open or remove the file.
 */
export function windowsNameFault(name: string): string | null {
  if (/[<>:"|?*]/.test(name) || [...name].some((character) => character < " "))
    return 'Windows does not allow < > : " | ? * or control characters in a file name'
  if (/[. ]$/.test(name)) return "Windows does not allow a file name to end with a dot or a space"
  if (/^(CON|PRN|AUX|NUL|(COM|LPT)[1-9¹²³]) *(\.|$)/i.test(name)) return "Windows reserves this name for a device"
  return null
}
