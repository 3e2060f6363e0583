// The artifacts of a release, and the tools that each one needs.
import { existsSync } from "node:fs"
import { type Build, run, succeeds } from "./build.ts"
import { buildExecutable, buildWheel } from "./executable.ts"
import { buildChart, buildImage, containerCli } from "./image.ts"
import { NODE_LICENSE } from "./licenses.ts"

export type ArtifactName = "npm" | "executable" | "wheel" | "image" | "chart"

interface Tool {
  readonly description: string
  isUsable(): boolean
}

interface Artifact {
  readonly tools: readonly Tool[]
  /** Whether `npm run build` must run first. */
  readonly needsDist: boolean
  build(build: Build): void
}

const NPM: Tool = { description: "npm", isUsable: () => succeeds("npm", "--version") }
const HELM: Tool = { description: "helm", isUsable: () => succeeds("helm", "version") }
const NODE: Tool = {
  description: "an official build of Node.js with its LICENSE file (NODE_LICENSE names one in another place)",
  // The executable is a copy of this Node.js. The builds of package managers need their shared libraries.
  isUsable: () => !process.config.variables.node_shared_openssl && existsSync(NODE_LICENSE),
}
const PYTHON: Tool = { description: "python3 with pip", isUsable: () => succeeds("python3", "-m", "pip", "--version") }
const ENGINE: Tool = {
  description: "podman or a running Docker engine (CONTAINER_CLI chooses one)",
  isUsable: () => succeeds(containerCli(), "info"),
}

export const ARTIFACTS: Readonly<Record<ArtifactName, Artifact>> = {
  npm: { tools: [NPM], needsDist: true, build: buildTarball },
  executable: { tools: [NPM, NODE], needsDist: true, build: buildExecutable },
  wheel: { tools: [NPM, NODE, PYTHON], needsDist: true, build: buildWheel },
  // docker/build.sh compiles the program itself.
  image: { tools: [NPM, ENGINE], needsDist: false, build: buildImage },
  chart: { tools: [HELM], needsDist: false, build: buildChart },
}

function buildTarball({ output }: Build): void {
  run("npm", ["pack", "--ignore-scripts", "--pack-destination", output])
}
