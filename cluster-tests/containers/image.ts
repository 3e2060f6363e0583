// A vitest global setup that builds the container image once for all tests in this folder.
import { execFile } from "node:child_process"
import { join, resolve } from "node:path"
import { promisify } from "node:util"

/** The image name. Test runs that share a container engine must each use a different one. */
export const IMAGE = process.env["BELVEDERE_TEST_IMAGE"] ?? "belvedere-test"
const ROOT = resolve(import.meta.dirname, "../..")

export async function setup(): Promise<void> {
  const run = promisify(execFile)
  await run(join(ROOT, "docker/base-image.sh"), [`${IMAGE}-base`])
  await run(join(ROOT, "docker/build.sh"), ["--base", `${IMAGE}-base`, "--tag", IMAGE])
}
