// `npm run release`: builds the artifacts of a release into one directory, with their checksums. Publishes nothing.
import { hash } from "node:crypto"
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { Argument, Command } from "commander"
import { ARTIFACTS, type ArtifactName } from "./artifacts.ts"
import { type Build, ROOT, run } from "./build.ts"
import { parseRepository } from "./image.ts"

interface Options {
  readonly output: string
  readonly repository: string
  readonly baseImage: string
}

const NAMES = Object.keys(ARTIFACTS) as ArtifactName[]
const ARTIFACT_FILE = /^(pytest_)?belvedere-(chart-|image-)?\d/

const command = new Command("npm run release --")
  .description("Builds the artifacts of a release for this platform. Publishes nothing.")
  .addArgument(new Argument("[artifacts...]", "what to build").choices(NAMES).default(NAMES, "all"))
  .option("--output <directory>", "where to write the artifacts", join(ROOT, "build/release"))
  .option("--repository <name>", "the image's name without a tag, also set in the chart", parseRepository, "belvedere")
  .option("--base-image <image>", "an image with Node.js 26.13 or newer to build on", "node:26-slim")
  .action(release)
try {
  command.parse()
} catch (error) {
  command.error(`error: ${(error as Error).message}`)
}

function release(chosen: readonly ArtifactName[], options: Options): void {
  if (process.platform !== "linux" && process.platform !== "darwin") throw new Error("a release needs Linux or macOS")
  const names = NAMES.filter((name) => chosen.includes(name))
  checkTools(names)
  // npm runs scripts in the package's root, and records the user's directory in INIT_CWD.
  const output = resolve(process.env["INIT_CWD"] ?? ".", options.output)
  mkdirSync(output, { recursive: true })
  const scratch = mkdtempSync(join(tmpdir(), "belvedere-release-"))
  try {
    // The artifacts are staged, so that a failed build leaves the output directory as it was.
    const build: Build = { ...options, scratch, output: join(scratch, "output") }
    mkdirSync(build.output)
    if (names.some((name) => ARTIFACTS[name].needsDist)) {
      console.error("Compiling")
      run("npm", ["run", "build", "--ignore-scripts=false"])
    }
    for (const name of names) {
      console.error(`Building ${name}`)
      ARTIFACTS[name].build(build)
    }
    for (const file of readdirSync(build.output)) {
      copyFileSync(join(build.output, file), join(output, file))
      console.log(join(output, file))
    }
    writeChecksums(output)
  } finally {
    rmSync(scratch, { recursive: true, force: true })
  }
}

function checkTools(names: readonly ArtifactName[]): void {
  const problems = names.flatMap((name) =>
    ARTIFACTS[name].tools.filter((tool) => !tool.isUsable()).map((tool) => `\n  ${name} needs ${tool.description}`),
  )
  if (problems.length > 0)
    throw new Error(`tools are missing:${problems.join("")}\nInstall them, or choose other artifacts (see --help).`)
}

/** Also covers the artifacts of earlier runs, so that a release can be built in several steps. */
function writeChecksums(directory: string): void {
  const lines = readdirSync(directory, { withFileTypes: true })
    .filter((entry) => entry.isFile() && ARTIFACT_FILE.test(entry.name))
    .map(({ name }) => `${hash("sha256", readFileSync(join(directory, name)))}  ${name}\n`)
  writeFileSync(join(directory, "SHA256SUMS"), lines.join(""))
  console.log(join(directory, "SHA256SUMS"))
}
