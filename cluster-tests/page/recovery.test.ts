import { expect, test } from "vitest"
import { typeDocument } from "./typed-document.ts"

test("every command says what docs/recovery.md shows", async () => {
  expect(await typeDocument("docs/recovery.md")).toBeGreaterThan(15)
}, 400_000)
