import { beforeAll, expect, test } from "vitest"
import { installPython } from "../clients/python.ts"
import { typeDocument } from "./typed-document.ts"

beforeAll(async () => void (await installPython()))

test("the first guide and the tour of failures can be followed in sequence", async () => {
  expect(await typeDocument("docs/guides/getting-started.md", "docs/guides/break-it.md")).toBeGreaterThan(35)
})
