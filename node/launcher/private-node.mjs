// @ts-check
// Provides Node.js 24 on a machine whose own Node.js is older, without putting it on the user's PATH.
//
// It cannot be a dependency: npm would link its `node` command into the user's node_modules/.bin, and all their scripts
// would run with it. So npm installs it into a separate directory, at install time (postinstall.mjs) or at first use.
// Like the other files of this folder, this one is plain JavaScript that Node.js 20 can run.
//
// toolchain/package.json pins the version, and a checkout's scripts and tests use the same one, so the tests cover the
// oldest major version that runs the database. Requiring Node.js 26 would exclude more users, and is no faster.
import { spawnSync } from "node:child_process"
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs"
import { homedir } from "node:os"
import { basename, dirname, join } from "node:path"
import { fileURLToPath } from "node:url"

const REQUIRED_MAJOR = 24
const DOWNLOAD_TIMEOUT_MS = 10 * 60_000
const IS_WINDOWS = process.platform === "win32"
const EXECUTABLE = IS_WINDOWS ? "node.exe" : "node"
/** A nested npm inherits the options of the outer one through the environment. Either of these makes it global. */
export const NOT_GLOBAL = ["--global=false", "--location=user"]

/** @returns {boolean} */
export function isNodeTooOld() {
  return Number.parseInt(process.versions.node) < REQUIRED_MAJOR
}

/** @returns {string} the directory of package.json, in a checkout and in the built package */
export function packageRoot() {
  const top = fileURLToPath(new URL("../..", import.meta.url))
  return basename(top) === "dist" && !existsSync(join(top, "package.json")) ? dirname(top) : top
}

/**
 * Returns the path of the pinned Node.js, and downloads it first if necessary.
 * Throws an Error whose message is meant for the user.
 * @returns {string}
 */
export function privateNode() {
  try {
    const { name, version } = pinnedPackage()
    const root = packageRoot()
    const userCache = process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache")
    const parents = [join(root, ".node"), process.env["BELVEDERE_CACHE"] || join(userCache, "belvedere")]
    const targets = parents.map((parent) => join(parent, `${name}-${version}`, EXECUTABLE))
    const inCheckout = join(root, "node_modules", name, "bin", EXECUTABLE)
    return [inCheckout, ...targets].find((path) => existsSync(path)) ?? download(name, version, targets)
  } catch (error) {
    const cause = /** @type {Error} */ (error).message
    const need = `Belvedere needs Node.js ${REQUIRED_MAJOR} or newer, and this is ${process.version}`
    throw new Error(`${need}: install it, since it could not be downloaded (${cause}).`, { cause: error })
  }
}

/** @returns {Record<string, string>} the version of the Node.js package of each platform, by package name */
export function toolchainPackages() {
  return JSON.parse(readFileSync(join(packageRoot(), "toolchain/package.json"), "utf8")).optionalDependencies
}

/** @returns {{ name: string, version: string }} */
function pinnedPackage() {
  const platform = `${IS_WINDOWS ? "win" : process.platform}-${process.arch}`
  const pinned = Object.entries(toolchainPackages()).find(([name]) => name.endsWith(`-${platform}`))
  if (pinned === undefined) throw new Error(`npm has no build for ${platform}`)
  return { name: pinned[0], version: pinned[1] }
}

/**
 * Downloads to the first of `targets` whose directory is writable. The executable appears there by a rename, so
 * concurrent and interrupted downloads never leave a partial file.
 * @param {string} name
 * @param {string} version
 * @param {readonly string[]} targets
 * @returns {string}
 */
function download(name, version, targets) {
  const { target, stage } = createStage(targets)
  try {
    process.stderr.write(`Downloading Node.js ${version} for Belvedere's own use into ${dirname(target)}\n`)
    const flags = [...NOT_GLOBAL, "--ignore-scripts", "--no-bin-links", "--no-save", "--no-audit", "--no-fund"]
    // npm is a batch file on Windows and needs a shell there.
    const prefix = IS_WINDOWS ? `"${stage}"` : stage
    const args = ["install", "--prefix", prefix, "--prefer-offline", "--loglevel=error", ...flags, `${name}@${version}`]
    const npm = spawnSync("npm", args, { encoding: "utf8", shell: IS_WINDOWS, timeout: DOWNLOAD_TIMEOUT_MS })
    if (npm.status !== 0) throw new Error(npm.error?.message ?? npm.stderr.trim().split("\n")[0])
    const staged = join(stage, "node_modules", name, "bin", EXECUTABLE)
    chmodSync(staged, 0o755)
    if (spawnSync(staged, ["--version"]).status !== 0) throw new Error(`${name} does not run on this system`)
    renameSync(staged, target)
    return target
  } finally {
    rmSync(stage, { recursive: true, force: true })
  }
}

/**
 * @param {readonly string[]} targets
 * @returns {{ target: string, stage: string }}
 */
function createStage(targets) {
  for (const target of targets) {
    try {
      mkdirSync(dirname(target), { recursive: true })
      return { target, stage: mkdtempSync(join(dirname(target), "download-")) }
    } catch {
      // A global package usually belongs to root. The user's cache comes next.
    }
  }
  throw new Error("set BELVEDERE_CACHE to a writable directory")
}
