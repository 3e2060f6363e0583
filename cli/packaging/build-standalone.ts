// `npm run standalone [-- FILE]`: builds a single executable for this platform, by injecting the built program and its
// dependencies into a copy of the running Node.js binary (a Node.js single executable application).
// REQUIRES: `npm run build` has run.
import { execFileSync } from "node:child_process"
import { hash } from "node:crypto"
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs"
import { tmpdir } from "node:os"
import { dirname, join, relative, resolve } from "node:path"
import { zstdCompressSync } from "node:zlib"
import { ROOT, isForThisPlatform, readJson, runtimePackages } from "./release/build.ts"

const output = resolve(
  process.argv[2] ?? join(ROOT, "build", process.platform === "win32" ? "belvedere.exe" : "belvedere"),
)
mkdirSync(dirname(output), { recursive: true })
writeExecutable(programFiles())
if (process.platform === "darwin") execFileSync("codesign", ["--sign", "-", output])
console.log(`${output}: ${(statSync(output).size / 1e6).toFixed(1)} MB`)

/** Lists the files of an installed package, relative to the root, without types and source maps. */
function programFiles(): string[] {
  const { files } = readJson("package.json") as { files: string[] }
  const all = ["package.json", ...files.filter((name) => name !== "docs"), ...runtimePackages()]
    .map((name) => join(ROOT, name))
    .filter(existsSync)
    .flatMap(filesOf)
  return [...new Set(all)]
    .map((path) => relative(ROOT, path))
    .filter((path) => !/\.(map|d\.[cm]?ts)$/.test(path) && isForThisPlatform(path))
    .sort()
}

function filesOf(path: string): string[] {
  return statSync(path).isDirectory() ? readdirSync(path).flatMap((name) => filesOf(join(path, name))) : [path]
}

/** The main script is unpack.cjs, and the assets that it reads are the compressed files. */
function writeExecutable(names: readonly string[]): void {
  const contents = names.map((name) => readFileSync(join(ROOT, name)))
  const content = zstdCompressSync(Buffer.concat(contents))
  const files = JSON.stringify(names.map((name, index) => [name, contents[index]?.length]))
  const assets = { content, files, build: hash("sha256", files + hash("sha256", content)).slice(0, 16) }
  const config = {
    main: "unpack.cjs",
    output,
    disableExperimentalSEAWarning: true,
    assets: { content: "content", files: "files", build: "build" },
  }
  const stage = mkdtempSync(join(tmpdir(), "belvedere-standalone-"))
  try {
    copyFileSync(join(import.meta.dirname, config.main), join(stage, config.main))
    for (const [name, bytes] of Object.entries({ ...assets, config: JSON.stringify(config) }))
      writeFileSync(join(stage, name), bytes)
    execFileSync(process.execPath, ["--build-sea", "config"], { cwd: stage, stdio: "pipe" })
  } finally {
    rmSync(stage, { recursive: true })
  }
}
