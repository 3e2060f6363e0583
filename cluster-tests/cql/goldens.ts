// Defines the tests that run the CQL golden files on simulated clusters.
import { expect, test } from "vitest"
import { drawSizes } from "../../simulation/cluster/shrunken-sizes.ts"
import { goldenFiles, writeGoldenFile } from "./golden-file.ts"
import { outputOf, runGoldenFile } from "./golden-run.ts"
import { SimulatedBackEnd } from "./simulated-back-end.ts"
import { everyNth } from "../tiers/sample.ts"

/**
 * UPDATE_GOLDENS=1 rewrites each file with the output of the cluster that it requires, or else of a single node. Commit
 * only changes that you can explain.
 */
const UPDATE = process.env["UPDATE_GOLDENS"] === "1"
const SIZES_SEED = Number(process.env["SIMULATION_SEED"] ?? 0)

/**
 * Registers tests for every golden file that can run on `nodes` nodes. Unless a file sets its own replication factor,
 * every node is a replica. The sample has the plain run of every file, and each other variant of a quarter of them.
 */
export function testGoldens({ nodes, flushAfterWrites }: { nodes: number; flushAfterWrites: boolean }): void {
  const files = goldenFiles()
  const sample = everyNth(files, 4, flushAfterWrites ? nodes : 2)
  for (const file of files) {
    if (file.cluster !== null && file.cluster.nodes !== nodes) continue
    const isPlainRun = !flushAfterWrites && nodes === (file.cluster?.nodes ?? 1)
    if (!isPlainRun && !sample.includes(file)) continue
    const variant = flushAfterWrites ? ", everything flushed after every write, shrunken sizes" : ""
    test(`${file.name}${variant}`, async () => {
      const { cluster, dialect, hasViewExtensions } = file
      const backEnd = await SimulatedBackEnd.start({
        seed: 1,
        nodes,
        replicationFactor: cluster?.replicationFactor ?? nodes,
        flushAfterWrites,
        dialect,
        hasViewExtensions,
        logins: cluster?.logins === true,
        slowDisk: flushAfterWrites && nodes > 1,
        sizes: drawSizes(`${file.name} ${nodes} ${SIZES_SEED}`, flushAfterWrites ? "small" : "production"),
      })
      const outputs = (await runGoldenFile(file, backEnd)).map(outputOf)
      if (UPDATE && isPlainRun) {
        writeGoldenFile(file, outputs)
        return
      }
      const text = (output: (index: number) => string): string =>
        file.cases
          .map((one, index) => `${one.head} # line ${one.line}\n${one.input}\n----\n${output(index)}`)
          .join("\n\n")
      expect(text((index) => outputs[index] ?? "")).toBe(text((index) => file.cases[index]?.expected ?? ""))
    })
  }
}
