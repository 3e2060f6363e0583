// The oracle: a private PostgreSQL server with the collation "C", which listens only on a Unix socket. Calls block, so
// that no simulated time passes during them.
import { execFileSync } from "node:child_process"
import { chownSync, existsSync, globSync, mkdtempSync, realpathSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { delimiter, dirname, join } from "node:path"

/** The server refuses to run as root. */
const USER = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : null

export class PostgresServer {
  readonly #programs = findPrograms()
  readonly #directory = mkdtempSync(join(tmpdir(), "belvedere-pg-"))

  /** Views map the case of letters as "C.UTF-8" does, but their regular expressions have the classes of "C". */
  constructor(characterType: "C" | "C.UTF-8" = "C") {
    if (USER !== null) chownSync(this.#directory, USER.uid, USER.gid)
    const locale = ["--locale=C", `--lc-ctype=${characterType}`]
    this.#exec("initdb", ["-D", "data", "-U", "test", "-A", "trust", "-E", "UTF8", ...locale, "--no-sync"])
    const options = `-c listen_addresses='' -k '${this.#directory}' -c fsync=off -c timezone=UTC -c jit=off`
    this.#exec("pg_ctl", ["-D", "data", "-l", "log", "-w", "-t", "200", "-o", options, "start"])
  }

  /** Runs a script of psql, and returns its output. Throws at the first error. */
  run(script: string): string {
    const connection = ["-h", this.#directory, "-U", "test", "-d", "postgres"]
    return this.#exec("psql", [...connection, "-XqAtb", "-v", "ON_ERROR_STOP=1"], script)
  }

  stop(): void {
    this.#exec("pg_ctl", ["-D", "data", "-m", "immediate", "stop"])
    rmSync(this.#directory, { recursive: true })
  }

  #exec(program: string, args: readonly string[], input = ""): string {
    // Variables such as PGHOSTADDR would select another server.
    const env = { PATH: process.env["PATH"], PGCLIENTENCODING: "UTF8" }
    const options = { ...USER, cwd: this.#directory, env, input, maxBuffer: 1 << 28 }
    return execFileSync(join(this.#programs, program), args, { ...options, encoding: "utf8", stdio: "pipe" })
  }
}

function findPrograms(): string {
  const directories = [...(process.env["PATH"] ?? "").split(delimiter), ...globSync("/usr/lib/postgresql/*/bin")]
  const initdb = directories.map((each) => join(each, "initdb")).find((each) => existsSync(each))
  if (initdb === undefined) throw new Error("These tests need PostgreSQL: install it, or put initdb on the PATH")
  return dirname(realpathSync(initdb))
}
