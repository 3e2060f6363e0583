import { relative } from "node:path"
import { BaseSequencer, type TestSpecification } from "vitest/node"
import { readCosts } from "./costs.ts"

/** Starts the costliest files of each project first, so that no long file runs alone at its end. */
export class CostliestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const costs = readCosts()
    const costOf = ({ moduleId }: TestSpecification): number => costs[relative(this.ctx.config.root, moduleId)] ?? 0
    const projects = Map.groupBy(await super.sort(files), ({ project }) => project)
    return [...projects.values()].flatMap((each) => each.sort((a, b) => costOf(b) - costOf(a)))
  }
}
