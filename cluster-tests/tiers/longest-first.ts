import { relative } from "node:path"
import { BaseSequencer, type TestSpecification } from "vitest/node"

/** From the lists of slowest files that CI prints. A file that is missing here only starts later. */
export const LONGEST_FILES = [
  "stored-data/stored-data.slow",
  "stored-data/recompiled-archives.slow",
  "stored-data/every-archive.slow",
  "scenarios/seeds.slow",
  "large-nodes/full-cluster.slow",
  "scenarios/operator.slow",
  "fills/buckets.slow",
  "transactions/on-commit-faults.slow",
  "views/quorum-wait-faults.slow",
  "postgresql/random-queries.slow",
  "cql/one-node.slow",
  "postgresql/previews.slow",
  "scenarios/scenarios.slow",
  "postgresql/inventory/inventory.slow",
  "postgresql/values.slow",
  "sql-views/together.slow",
  "crossed/crossed.processes",
  "s3/backup.processes",
  "upgrades/rolling-upgrade.processes",
  "upgrades/two-centres.processes",
  "membership/several-nodes.processes",
  "release/package.processes",
  "nexmark/nexmark.processes",
  "chaos/chaos.processes",
  "manual/commands.processes",
  "scenarios/scenarios.processes",
  "upgrades/rolling-restart.processes",
  "page/recovery",
].map((name) => `cluster-tests/${name}.test.ts`)

/**
 * Starts the longest files of each project first, so that none runs alone at its end. In a clean checkout, vitest orders
 * files by their size, and many long tests are only a few lines.
 */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ moduleId }: TestSpecification): number => {
      const rank = LONGEST_FILES.indexOf(relative(this.ctx.config.root, moduleId))
      return rank === -1 ? LONGEST_FILES.length : rank
    }
    const projects = Map.groupBy(await super.sort(files), ({ project }) => project)
    return [...projects.values()].flatMap((each) => each.sort((a, b) => rankOf(a) - rankOf(b)))
  }
}
