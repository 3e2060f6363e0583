import type { Reporter, TestModule } from "vitest/node"

const COUNT = 10

/** Lists the slowest files after a run, so that a test in the wrong tier is noticed. */
export class SlowestFiles implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    if (modules.length <= COUNT) return
    const lines = modules
      .map((module) => ({ name: module.relativeModuleId, seconds: module.diagnostic().duration / 1000 }))
      .sort((a, b) => b.seconds - a.seconds)
      .slice(0, COUNT)
      .map(({ name, seconds }) => `${seconds.toFixed(1).padStart(7)} s  ${name}`)
    console.log(`\nSlowest files:\n${lines.join("\n")}`)
  }
}
