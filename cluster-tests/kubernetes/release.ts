// A Helm release of the packaged chart, with logins and TLS, in a namespace that admits only restricted pods.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { afterAll, afterEach, beforeAll } from "vitest"
import { Load } from "./load.ts"
import { DOCKER_DIRECTORY, IMAGE, Namespace, STATE, run } from "./namespace.ts"

/** Installs a release of three nodes for the tests of the calling file. */
export function useRelease(prefix: string): Release {
  const release = new Release(prefix)
  beforeAll(async () => {
    try {
      await release.install()
    } catch (error) {
      await release.printState()
      throw error
    }
  })
  afterEach(({ task }) => (task.result?.state === "fail" ? release.printState() : undefined))
  afterAll(() => run(`kubectl delete namespace ${release.name} --wait=false`))
  return release
}

export class Release extends Namespace {
  load!: Load
  #archive = ""
  /** The address of the service, which changes with each installation. */
  readonly #contactPoints: string[] = []

  async install(): Promise<void> {
    const { name } = this
    this.#archive = (await run(["helm", "package", join(DOCKER_DIRECTORY, "chart")])).replace(/.*: /, "")
    await run(`kubectl create namespace ${name}`)
    await run(`kubectl label namespace ${name} pod-security.kubernetes.io/enforce=restricted`)
    await run(`openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=belvedere -keyout ${name}.key -out ${name}.crt`)
    await this.kubectl(
      `create secret generic tls --from-file tls.key=${name}.key,tls.crt=${name}.crt,ca.crt=${name}.crt`,
    )
    await this.addVolumes(0, 1, 2)
    await this.deploy()
    this.load = new Load({
      contactPoints: this.#contactPoints,
      credentials: { username: "cassandra", password: await this.secret("superuser-password") },
      sslOptions: { ca: readFileSync(join(STATE, `${name}.crt`)), servername: "belvedere", rejectUnauthorized: true },
    })
    await this.load.createSchema()
  }

  async deploy(): Promise<void> {
    await this.upgrade({ image: IMAGE, tls: { existingSecret: "tls" } })
    await this.untilHealthy(3)
    this.#contactPoints[0] = await this.field("service/belvedere", ".spec.clusterIP")
  }

  upgrade(values: object): Promise<string> {
    return this.#helm("upgrade --install --reuse-values", values)
  }

  render(values: object, name?: string): Promise<string> {
    return this.#helm("template", values, name)
  }

  async secret(key: string): Promise<string> {
    return atob(await this.field("secret/belvedere", `.data.${key}`))
  }

  #helm(verb: string, values: object, name = "belvedere"): Promise<string> {
    return run(`helm -n ${this.name} ${verb} ${name} ${this.#archive} --values -`, JSON.stringify(values))
  }
}
