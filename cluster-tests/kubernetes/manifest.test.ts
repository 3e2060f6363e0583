// Runs docker/kubernetes.yaml, the manifest for use without Helm.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { afterAll, test } from "vitest"
import { Load } from "./load.ts"
import { DOCKER_DIRECTORY, IMAGE, Namespace, run } from "./namespace.ts"

const namespace = new Namespace("manifest")
afterAll(() => run(`kubectl delete namespace ${namespace.name} --wait=false`))

test("an emptied first pod names its former node, and joins once that is removed", async ({ onTestFailed }) => {
  onTestFailed(() => namespace.printState())
  const manifest = readFileSync(join(DOCKER_DIRECTORY, "kubernetes.yaml"), "utf8")
  await run(`kubectl create namespace ${namespace.name}`)
  await namespace.addVolumes(0, 1, 2)
  await namespace.apply(manifest.replace("image: belvedere", `image: ${IMAGE.repository}:${IMAGE.tag}`))
  await namespace.untilHealthy(3)
  const load = new Load({ contactPoints: [await namespace.field("pod/belvedere-1", ".status.podIP")] })
  await load.createSchema()
  const loseAndRejoin = async (): Promise<void> => {
    await namespace.loseVolumes(0)
    await namespace.kubectl(`exec belvedere-1 -- ${await namespace.advice("belvedere-0", "which is down")}`)
    await namespace.untilHealthy(3)
  }
  // The future replicas of some ranges include both the dead node and the new one, which takes a moment to start.
  await load.during(loseAndRejoin, { mayLackQuorum: true })
})
