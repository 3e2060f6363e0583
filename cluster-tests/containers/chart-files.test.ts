// The checks of the Helm chart that need neither Helm nor Kubernetes. The others are in ../kubernetes/.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, test } from "vitest"
import { parse } from "yaml"

const read = (path: string): string => readFileSync(join(import.meta.dirname, "../..", path), "utf8")

test("the chart has the package's version", () => {
  const { version } = JSON.parse(read("package.json")) as { version: string }
  expect(parse(read("docker/chart/Chart.yaml"))).toMatchObject({ name: "belvedere", version, appVersion: version })
})

test("the chart has a current copy of the dashboard, because Helm reads no file outside the chart", () => {
  expect(read("docker/chart/files/grafana-dashboard.json")).toBe(read("docker/grafana-dashboard.json"))
})
