// What the builders of all artifacts share.
import { spawnSync } from "node:child_process"
import { readFileSync } from "node:fs"
import { join, resolve } from "node:path"

export const ROOT = resolve(import.meta.dirname, "../../..")
export const VERSION = (readJson("package.json") as { version: string }).version

export interface Build {
  /** The directory for finished artifacts. */
  readonly output: string
  /** A directory for intermediate files, which is removed afterwards. */
  readonly scratch: string
  /** The image's name, without a tag. */
  readonly repository: string
  readonly baseImage: string
}

export function readJson(pathFromRoot: string): unknown {
  return JSON.parse(readFileSync(join(ROOT, pathFromRoot), "utf8"))
}

/** Lists the directories of the packages that the program needs at run time, including those of other platforms. */
export function runtimePackages(): string[] {
  const { packages } = readJson("package-lock.json") as {
    packages: Record<string, { dev?: boolean; devOptional?: boolean; link?: boolean }>
  }
  return Object.entries(packages)
    .filter(
      ([path, { dev, devOptional, link }]) => path !== "" && dev !== true && devOptional !== true && link !== true,
    )
    .map(([path]) => path)
}

/** False for the binaries that a package ships for other platforms. */
export function isForThisPlatform(path: string): boolean {
  const platform = /[\\/]prebuilds[\\/]([^\\/]+)/.exec(path)?.[1]
  return platform === undefined || platform === `${process.platform}-${process.arch}`
}

/** Runs a program in the checkout, and returns its standard output. If it fails, the error holds all that it printed. */
export function run(program: string, args: readonly string[], variables: NodeJS.ProcessEnv = {}): string {
  const env = { ...process.env, ...variables }
  const result = spawnSync(program, args, { cwd: ROOT, env, encoding: "utf8", maxBuffer: 64 * 1024 * 1024 })
  if (result.status === 0) return result.stdout
  throw new Error(`${program} ${args.join(" ")} failed:\n${result.error?.message ?? result.stdout + result.stderr}`)
}

export function succeeds(program: string, ...args: readonly string[]): boolean {
  return spawnSync(program, args, { stdio: "ignore" }).status === 0
}
