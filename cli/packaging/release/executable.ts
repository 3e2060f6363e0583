// Builds the single executable, and the Python wheel that contains it.
import { copyFileSync, cpSync, existsSync, globSync, mkdirSync, writeFileSync } from "node:fs"
import { delimiter, join } from "node:path"
import { type Build, ROOT, VERSION, isForThisPlatform, run, runtimePackages } from "./build.ts"
import { bundledLicenses } from "./licenses.ts"

export function buildExecutable(build: Build): void {
  const file = join(build.output, `belvedere-${VERSION}-${process.platform}-${process.arch}`)
  copyFileSync(executableOf(build), file)
  writeFileSync(`${file}.LICENSES.txt`, bundledLicenses())
}

/**
 * The wheel is the pytest plugin's own distribution, with a build hook (hatch_build.py) that adds the executable. A
 * distribution of another name would install the same module, and uninstalling either would break the other.
 */
export function buildWheel(build: Build): void {
  const project = join(build.scratch, "wheel")
  mkdirSync(project)
  for (const file of ["pyproject.toml", "pytest_belvedere"])
    cpSync(join(ROOT, "control-api/pytest", file), join(project, file), { recursive: true })
  for (const file of ["hatch.toml", "hatch_build.py"])
    copyFileSync(join(import.meta.dirname, file), join(project, file))
  copyFileSync(executableOf(build), join(project, "belvedere"))
  writeFileSync(join(project, "LICENSES.txt"), bundledLicenses())
  const patterns = runtimePackages().map((path) => `${path}/**/*.node`)
  const addons = globSync(patterns, { cwd: ROOT })
    .filter(isForThisPlatform)
    .map((path) => join(ROOT, path))
  run("python3", ["-m", "pip", "wheel", "--no-deps", "--wheel-dir", build.output, project], {
    BELVEDERE_ADDONS: addons.join(delimiter),
    BELVEDERE_PLATFORM: `${process.platform}-${process.arch}`,
  })
}

/** Returns the path of the executable, which is built on first use. */
function executableOf({ scratch }: Build): string {
  const file = join(scratch, "belvedere")
  if (!existsSync(file)) run(process.execPath, ["cli/packaging/build-standalone.ts", file])
  return file
}
