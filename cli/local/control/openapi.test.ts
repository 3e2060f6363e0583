import { readFileSync, writeFileSync } from "node:fs"
import { Validator } from "@seriousme/openapi-schema-validator"
import { expect, test } from "vitest"
import { OPENAPI } from "./openapi.ts"
import { ROUTES } from "./routes.ts"

test("the description is valid OpenAPI", async () => {
  expect(await new Validator().validate(structuredClone(OPENAPI))).toEqual({ valid: true })
})

test("the description lists exactly the routes that are served under /v1/", () => {
  const described = Object.entries(OPENAPI.paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
  )
  const served = ROUTES.filter(({ path }) => path.startsWith("/v1/")).map(({ method, path }) => `${method} ${path}`)
  expect(described.toSorted()).toEqual(served.toSorted())
})

test("the package ships the description that is served", () => {
  const file = new URL("../../../control-api/openapi.json", import.meta.url)
  if (process.env["UPDATE_GOLDENS"] === "1") writeFileSync(file, JSON.stringify(OPENAPI, null, 2) + "\n")
  expect(JSON.parse(readFileSync(file, "utf8")), "run with UPDATE_GOLDENS=1").toEqual(OPENAPI)
})
