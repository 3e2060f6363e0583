import { expect, test } from "vitest"
import type { Change } from "../../coordinator/cluster/cluster-metadata.ts"
import type { MetadataState } from "../../coordinator/cluster/metadata-state.ts"
import { emptyState } from "../../coordinator/cluster/snapshot.ts"
import { type Proposal, applyEntry } from "./metadata-entry.ts"

const TRUNCATE: Change = { kind: "truncate", table: 7 }

function apply(state: MetadataState, proposal: Partial<Proposal> | null): MetadataState {
  const data = proposal === null ? null : { by: 2, run: 1, number: 1, open: 1, change: TRUNCATE, ...proposal }
  return applyEntry(state, { index: state.epoch + 1, term: 3, voters: null, data })
}
function outcomes(state: MetadataState): unknown {
  return state.proposers[2]?.outcomes
}

test("a duplicate proposal is applied once, and its epoch is remembered", () => {
  const once = apply(emptyState("c"), {})
  expect([once.epoch, once.term, once.systemTruncations[7], outcomes(once)]).toEqual([1, 3, 1, { 1: 1 }])
  const twice = apply(once, {})
  expect([twice.epoch, twice.systemTruncations[7], outcomes(twice)]).toEqual([2, 1, { 1: 1 }])
})

test("a proposal is ignored if its cancellation came first, and stays applied otherwise", () => {
  const late = apply(apply(emptyState("c"), { change: null }), {})
  expect([late.systemTruncations[7], outcomes(late)]).toEqual([undefined, { 1: -1 }])
  const early = apply(apply(emptyState("c"), {}), { change: null })
  expect([early.systemTruncations[7], outcomes(early)]).toEqual([1, { 1: 1 }])
})

test("a conflicting change is rejected, but still uses an epoch", () => {
  const state = apply(emptyState("c"), {
    change: { kind: "schema", expected: 5, schema: { keyspaces: [], nextTableId: 1 } },
  })
  expect([state.epoch, state.schemaEpoch, outcomes(state)]).toEqual([1, 0, { 1: 0 }])
})

test("outcomes that the proposer has seen are forgotten, and their duplicates are still ignored", () => {
  const first = apply(emptyState("c"), {})
  const second = apply(first, { number: 2, open: 2 })
  expect(outcomes(second)).toEqual({ 2: 2 })
  expect(apply(second, { number: 1 }).systemTruncations[7]).toBe(2)
  // After a restart the proposer counts from 1 again, and late proposals of its previous run are ignored.
  const next = apply(second, { run: 2 })
  expect([next.systemTruncations[7], outcomes(next)]).toEqual([3, { 1: 3 }])
  expect(apply(next, { run: 1, number: 3, open: 3 }).systemTruncations[7]).toBe(3)
})
