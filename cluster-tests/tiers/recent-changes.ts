import { execFileSync } from "node:child_process"

/** Long enough for a series of commits that is tested as a whole. */
const RECENT_SECONDS = 4 * 3600

/**
 * Returns the files that have uncommitted changes, or were changed by a commit of the 4 hours before HEAD. The period
 * ends at HEAD's commit date, so a replay finds the same files. If the history of a shallow clone ends within the
 * period, git reports every file as added there, so no change is missed.
 */
export function recentlyChanged(repository: string): Set<string> {
  const git = (...args: string[]): string[] =>
    execFileSync("git", args, { cwd: repository, encoding: "utf8", maxBuffer: 64 << 20 })
      .split("\n")
      .filter((line) => line !== "")
  const since = Number(git("log", "-1", "--format=%ct")[0]) - RECENT_SECONDS
  return new Set([
    ...git("log", `--since-as-filter=@${since}`, "--root", "--name-only", "--format="),
    ...git("diff", "--name-only", "HEAD"),
    ...git("ls-files", "--others", "--exclude-standard"),
  ])
}
