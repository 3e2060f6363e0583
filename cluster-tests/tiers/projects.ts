// The vitest projects, in the order in which they run. A test file's folder or suffix puts it into exactly one, and
// the scripts of package.json choose among them. docs/internals/testing.md describes the tiers.
//
// Projects never overlap in time, so that simulations cannot starve real processes into timeouts.
import { join } from "node:path"
import type { TestProjectInlineConfiguration } from "vitest/config"
import { sampled } from "./sample.ts"

type Options = NonNullable<TestProjectInlineConfiguration["test"]>
export type Project = Options & { readonly include: string[]; readonly exclude: string[] }

const NOT_TESTS = ["**/node_modules/**", "dist/**", "build/**", "examples/**"]
const MAIN_JOB = "cluster-tests/local-cluster/main-job.test.ts"

/**
 * Files share their worker's compiled code, which nearly halves the time of simulated clusters. Tests must therefore
 * restore every global that they change. Files with real nodes get a process and addresses of their own instead, because
 * the driver may reconnect after its `shutdown()`, and would reach the next file's cluster.
 */
const SHARED_WORKERS: Options = { maxWorkers: 2, isolate: false }

/** `npm test` runs the same cases at every commit. */
const FIXED_SAMPLE: Options = { env: { SAMPLE: "0" } }

/** Many short-lived processes share the cores, so V8's background threads mostly compete with each other. */
const NODE_OPTIONS = [
  "--v8-pool-size=1",
  `--require ${JSON.stringify(join(import.meta.dirname, "brief-nodes.cjs"))}`,
  process.env["NODE_OPTIONS"] ?? "",
].join(" ")
const BRIEF_NODES = sampled<Options>({ env: { NODE_OPTIONS } }, {})

/** These have a configuration of their own, so that they never run against a developer's current cluster. */
export const KUBERNETES_TESTS = "cluster-tests/kubernetes/*.test.ts"

export const PROJECTS: Readonly<Record<string, Project>> = {
  checks: project("cluster-tests/checks/*.test.ts", SHARED_WORKERS),
  quick: project("**/*.test.ts", {
    exclude: ["**/*.*.test.ts", "cluster-tests/{checks,page,containers}/**", KUBERNETES_TESTS, MAIN_JOB],
    ...SHARED_WORKERS,
    ...FIXED_SAMPLE,
  }),
  "main-job": project(MAIN_JOB, FIXED_SAMPLE),
  slow: project("**/*.slow.test.ts", SHARED_WORKERS),
  // One more than two cores, because these tests often wait.
  processes: project("**/*.processes.test.ts", { maxWorkers: 3, ...BRIEF_NODES }),
  page: project("cluster-tests/page/*.test.ts", {
    maxWorkers: 2,
    expect: { poll: { timeout: 30_000, interval: 100 } },
    ...BRIEF_NODES,
  }),
  containers: project("cluster-tests/containers/*.test.ts", {
    maxWorkers: 2,
    globalSetup: ["cluster-tests/containers/image.ts"],
  }),
  long: project("**/*.long.test.ts"),
  // The first build of a driver takes minutes.
  toolchains: project("**/*.toolchains.test.ts", { testTimeout: 1_200_000 }),
  release: project("**/*.release.test.ts"),
}

function project(pattern: string, { exclude = [], ...options }: Options = {}): Project {
  return { include: [pattern], exclude: [...NOT_TESTS, ...exclude], maxWorkers: 1, ...options }
}
