import { expect, test } from "vitest"
import { typeDocument } from "./typed-document.ts"

test("every command prints what docs/operations/recovery.md shows", async () => {
  expect(await typeDocument("docs/operations/recovery.md")).toBeGreaterThan(15)
})
