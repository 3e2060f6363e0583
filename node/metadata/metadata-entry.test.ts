import { expect, test } from "vitest"
import type { Change } from "../../coordinator/cluster/cluster-metadata.ts"
import { type MetadataState, emptyState } from "../../coordinator/cluster/snapshot.ts"
import { type Proposal, applyEntry } from "./metadata-entry.ts"

const TRUNCATE: Change = { kind: "truncate", table: 7 }

function apply(state: MetadataState, proposal: Partial<Proposal> | null): MetadataState {
  const data = proposal === null ? null : { by: 2, run: 1, number: 1, open: 1, change: TRUNCATE, ...proposal }
  return applyEntry(state, { index: state.epoch + 1, term: 3, voters: null, data })
}
function outcomes(state: MetadataState): unknown {
  return state.proposers[2]?.outcomes
}

test("a proposal that comes twice counts once, and its epoch is remembered", () => {
  const once = apply(emptyState("c"), {})
  expect([once.epoch, once.term, once.systemTruncations[7], outcomes(once)]).toEqual([1, 3, 1, { 1: 1 }])
  const twice = apply(once, {})
  expect([twice.epoch, twice.systemTruncations[7], outcomes(twice)]).toEqual([2, 1, { 1: 1 }])
})

test("what was given up before it came is not made any more, and what came before it was given up is", () => {
  const late = apply(apply(emptyState("c"), { change: null }), {})
  expect([late.systemTruncations[7], outcomes(late)]).toEqual([undefined, { 1: -1 }])
  const early = apply(apply(emptyState("c"), {}), { change: null })
  expect([early.systemTruncations[7], outcomes(early)]).toEqual([1, { 1: 1 }])
})

test("a change that does not fit is refused, and takes an epoch", () => {
  const state = apply(emptyState("c"), {
    change: { kind: "schema", expected: 5, schema: { keyspaces: [], nextTableId: 1 } },
  })
  expect([state.epoch, state.schemaEpoch, outcomes(state)]).toEqual([1, 0, { 1: 0 }])
})

test("what the proposer has heard of is forgotten, and comes to nothing when it comes again", () => {
  const first = apply(emptyState("c"), {})
  const second = apply(first, { number: 2, open: 2 })
  expect(outcomes(second)).toEqual({ 2: 2 })
  expect(apply(second, { number: 1 }).systemTruncations[7]).toBe(2)
  // Its next start counts from one again; what is left of the last one is late.
  const next = apply(second, { run: 2 })
  expect([next.systemTruncations[7], outcomes(next)]).toEqual([3, { 1: 3 }])
  expect(apply(next, { run: 1, number: 3, open: 3 }).systemTruncations[7]).toBe(3)
})
