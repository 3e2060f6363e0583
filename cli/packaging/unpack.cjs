// What the standalone executable runs first. Workers, WebAssembly and a native addon need files, so the program is unpacked
// into the user's cache directory, once for each build, and runs from there.
//
// Several processes may do so at once: each unpacks beside the target, and the first rename wins.
const { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } = require("node:fs")
const { createRequire } = require("node:module")
const { homedir } = require("node:os")
const { dirname, join, resolve } = require("node:path")
const { getAsset } = require("node:sea")

function unpack(target) {
  mkdirSync(dirname(target), { recursive: true, mode: 0o700 })
  const staged = mkdtempSync(`${target}-`)
  try {
    const content = require("node:zlib").zstdDecompressSync(getAsset("content"))
    let at = 0
    for (const [name, size] of JSON.parse(getAsset("files", "utf8"))) {
      mkdirSync(dirname(join(staged, name)), { recursive: true })
      writeFileSync(join(staged, name), content.subarray(at, (at += size)))
    }
    // The script of an executable cannot import files itself.
    writeFileSync(join(staged, "start.cjs"), 'import("./dist/node/launch.mjs")\n')
    renameSync(staged, target)
  } catch (error) {
    rmSync(staged, { recursive: true, force: true })
    if (!existsSync(join(target, "start.cjs"))) throw error
  }
}

const cache = process.env.BELVEDERE_CACHE || join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "belvedere")
const start = resolve(cache, getAsset("build", "utf8"), "start.cjs")
try {
  if (!existsSync(start)) unpack(dirname(start))
} catch (error) {
  console.error(
    `Belvedere cannot unpack itself (${error.message}): set BELVEDERE_CACHE to a directory that may be written.`,
  )
  process.exit(1)
}
// A cluster starts its nodes as "Node.js, launcher, words", and this file is their Node.js.
if (process.argv[2]?.endsWith("launch.mjs")) process.argv.splice(1, 1)
createRequire(start)(start)
