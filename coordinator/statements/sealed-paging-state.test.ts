import { expect, test } from "vitest"
import { isSealed, unseal } from "./sealed-paging-state.ts"

/**
 * The text "position", sealed with the secret "secret" and a salt of sevens. Clients keep paging states across
 * upgrades, so this must stay readable.
 */
const SEALED = Buffer.from(
  [
    "gAcHBwcHBwcHBwcHBwcHBwclg9FC03cV/twMnxtZdlkGTrnmXMLyfVuLGq5kMU51RMzGt7SnNz7q8TRQVDQTB5v6SvQxCmTwUPmS",
    "rUnNQOG6Sl/+ajyceZgYw0tweoB0CESWctgCXiQVPH0QmyfhXdZWwjYWc3q0UNmrWvDfTqWD4tK/ySfIjWDj69utYPGnQ9fVIAue",
    "C1oPJ+rlgshDDZVzBDBYBYdRDN9/VfA0pWgcb+8jMrzbsK2PpHHaqPcVwjfoC1/jhs9nnF2xebF6tRgTUuO5eSMOagA1hOz6Kgn3",
    "3zS8qpp15iucakLl625ebg3KNXvF3i77zg+g0Gn55/aH2y4wP77cI7dz+Kd4VvvUBXgCoZH1Sv5wOsFHjmdHFg==",
  ].join(""),
  "base64",
)

test("a stored state opens with its secret only", () => {
  expect(isSealed(SEALED)).toBe(true)
  expect(String(unseal(SEALED, "secret"))).toBe("position")
  expect(() => unseal(SEALED, "another")).toThrow("Invalid value for the paging state")
})

test("a state that is truncated or changed anywhere after its version is rejected", () => {
  for (let at = 1; at < SEALED.length; at++) {
    const changed = Buffer.from(SEALED).fill(SEALED[at]! ^ 1, at, at + 1)
    for (const state of [changed, SEALED.subarray(0, at)]) {
      expect(() => unseal(state, "secret")).toThrow("Invalid value")
    }
  }
})
