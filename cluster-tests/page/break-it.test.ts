import { beforeAll, expect, test } from "vitest"
import { installPython } from "../clients/python.ts"
import { typeDocument } from "./typed-document.ts"

beforeAll(async () => void (await installPython()), 300_000)

test("every command prints what docs/guides/break-it.md shows", async () => {
  expect(await typeDocument("docs/guides/break-it.md")).toBeGreaterThan(20)
}, 300_000)
