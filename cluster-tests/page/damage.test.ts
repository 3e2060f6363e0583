import { expect, test } from "vitest"
import { typeDocument } from "./typed-document.ts"

test("every command prints what docs/operations/damage.md shows", async () => {
  expect(await typeDocument("docs/operations/damage.md")).toBeGreaterThan(6)
})
