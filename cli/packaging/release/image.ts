// Builds the container image as an archive, and the Helm chart that names it.
import { cpSync, readFileSync, renameSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { InvalidArgumentError } from "commander"
import { parseDocument } from "yaml"
import { type Build, ROOT, VERSION, run, succeeds } from "./build.ts"

const COMPONENT = "[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*"
const REPOSITORY = new RegExp(`^([a-z0-9.-]+:\\d+/)?${COMPONENT}(/${COMPONENT})*$`)

export function parseRepository(text: string): string {
  if (REPOSITORY.test(text)) return text
  throw new InvalidArgumentError("Expected a name in lower case and without a tag, such as example.com/team/belvedere.")
}

/**
 * Expands a short name as Docker and containerd do. Podman would store it under localhost/, where Kubernetes would not
 * find the image that the chart names.
 */
export function qualified(repository: string): string {
  if (!repository.includes("/")) return `docker.io/library/${repository}`
  return /^(localhost\/|[^/]*[.:])/.test(repository) ? repository : `docker.io/${repository}`
}

export function containerCli(): string {
  return process.env["CONTAINER_CLI"] || (succeeds("docker", "info") ? "docker" : "podman")
}

export function buildImage({ output, repository, baseImage }: Build): void {
  const cli = containerCli()
  const image = `${qualified(repository)}:${VERSION}`
  run(join(ROOT, "docker/build.sh"), ["--base", baseImage, "--tag", image], { CONTAINER_CLI: cli })
  run(cli, ["save", "--output", join(output, `belvedere-image-${VERSION}-linux-${process.arch}.tar`), image])
}

export function buildChart({ output, scratch, repository }: Build): void {
  const chart = join(scratch, "chart")
  cpSync(join(ROOT, "docker/chart"), chart, { recursive: true, dereference: true })
  cpSync(join(ROOT, "LICENSE"), join(chart, "LICENSE"))
  const values = parseDocument(readFileSync(join(chart, "values.yaml"), "utf8"))
  values.setIn(["image", "repository"], repository)
  writeFileSync(join(chart, "values.yaml"), values.toString())
  run("helm", ["package", chart, "--version", VERSION, "--app-version", VERSION, "--destination", scratch])
  // Helm gives the file the same name as npm gives the tarball.
  renameSync(join(scratch, `belvedere-${VERSION}.tgz`), join(output, `belvedere-chart-${VERSION}.tgz`))
}
