// chooseVoters over random clusters and from any set of voters: every step is safe, the steps end, and the result
// tolerates what the best set found by exhaustive search tolerates.
import { expect, test } from "vitest"
import type { NodeDescriptor } from "../../data/ring/topology.ts"
import type { Random } from "../../runtime/random.ts"
import { SimulatedRandom } from "../../runtime/simulated/simulated-random.ts"
import { type Electorate, GONE_MS, chooseVoters } from "./choose-voters.ts"

const SEEDS = 3000
const MAX_STEPS = 14
const DOMAINS = [
  ({ dataCenter }: NodeDescriptor): string => dataCenter,
  ({ dataCenter, rack }: NodeDescriptor): string => `${dataCenter}/${rack}`,
] as const

function draw(random: Random, hasFaults: boolean): Electorate {
  const [dataCenters, racks] = [1 + random.below(4), 1 + random.below(4)]
  const skewed = (count: number): number => Math.min(random.below(count), random.below(count + 1))
  const isFaulty = (): boolean => hasFaults && random.below(8) === 0
  const members = Array.from(
    { length: 1 + random.below(10) },
    (_, index) =>
      ({
        node: index + 1,
        dataCenter: `dc${skewed(dataCenters)}`,
        rack: `rack${skewed(racks)}`,
        state: isFaulty() ? "joining" : isFaulty() ? "leaving" : "normal",
        ...(index > 0 && isFaulty() ? { lost: "remove" } : {}),
      }) as Partial<NodeDescriptor> as NodeDescriptor,
  )
  const goneMs = members.map(({ node }) => (node === 1 ? 0 : isFaulty() ? 10 : isFaulty() ? GONE_MS + 1 : 0))
  const isLagging = members.map(({ node }) => node !== 1 && isFaulty())
  const others = members
    .slice(1)
    .map(({ node }) => node)
    .filter(() => random.below(2) === 0)
  const voters = [1, ...others.slice(0, random.below(6))]
  const ailingMs = goneMs.map((ms, at) =>
    at === 0 || ms > 0 ? null : isFaulty() ? 10 : isFaulty() ? GONE_MS + 1 : null,
  )
  return {
    self: 1,
    voters,
    ailingMs: (node) => ailingMs[node - 1] ?? null,
    members,
    goneMs: (node) => goneMs[node - 1] ?? 0,
    isCaughtUp: (node) => isLagging[node - 1] !== true,
  }
}

function memberOf({ members }: Electorate, node: number): NodeDescriptor {
  return members[node - 1] as NodeDescriptor
}

function hasMajority(electorate: Electorate, voters: readonly number[]): boolean {
  const up = voters.filter((node) => electorate.goneMs(node) === 0 && memberOf(electorate, node).lost === undefined)
  return up.length * 2 > voters.length
}

/** Applies voter changes until none is left, checking that each is safe. Returns the final voters. */
function settle(start: Electorate, seed: number): readonly number[] {
  let { voters, self } = start
  for (let step = 0; step <= MAX_STEPS; step++) {
    const next = chooseVoters({ ...start, voters, self })
    if (next === null) return voters
    const before = voters
    const what = `seed ${seed}: ${before.join()} to ${next.join()}`
    const added = next.filter((node) => !before.includes(node))
    expect(added.length + before.filter((node) => !next.includes(node)).length, what).toBe(1)
    expect(hasMajority(start, next), what).toBe(true)
    for (const node of added) {
      const { lost, state } = memberOf(start, node)
      expect([start.goneMs(node), start.isCaughtUp(node), lost], what).toEqual([0, true, undefined])
      expect(start.ailingMs(node), what).toBeNull()
      expect(state, what).not.toBe("leaving")
      if (state !== "joining" || before.length === 1) continue
      expect(
        before.map((voter) => memberOf(start, voter).state),
        what,
      ).not.toContain("joining")
    }
    if (!next.includes(self)) {
      expect(memberOf(start, self).state, what).toBe("leaving")
      self = next[0] as number
    }
    voters = next
  }
  throw new Error(`seed ${seed}: the voters keep changing`)
}

/**
 * A sortable score of three digits: whether a majority survives the loss of any data centre, the same for any rack, and
 * the number of voters.
 */
function tolerance(voters: readonly NodeDescriptor[]): string {
  const survives = DOMAINS.map((domain) =>
    voters.every((lost) => voters.filter((voter) => domain(voter) !== domain(lost)).length * 2 > voters.length),
  )
  return `${survives.map(Number).join("")}${voters.length}`
}

function bestTolerance(members: readonly NodeDescriptor[]): string | undefined {
  const sets = members.reduce<NodeDescriptor[][]>((all, member) => all.flatMap((set) => [set, [...set, member]]), [[]])
  return sets
    .filter(({ length }) => [1, 3, 5].includes(length))
    .map(tolerance)
    .sort()
    .at(-1)
}

test("with members down, ailing, lost, lagging, joining and leaving, each step keeps a majority and the steps end", () => {
  for (let seed = 0; seed < SEEDS; seed++) {
    const electorate = draw(new SimulatedRandom(seed), true)
    if (hasMajority(electorate, electorate.voters)) settle(electorate, seed)
  }
})

test("a healthy cluster ends with the most tolerant voters, and no other leader changes them", () => {
  for (let seed = 0; seed < SEEDS; seed++) {
    const electorate = draw(new SimulatedRandom(seed), false)
    const voters = settle(electorate, seed)
    const found = tolerance(voters.map((node) => memberOf(electorate, node)))
    expect(found, `seed ${seed}`).toBe(bestTolerance(electorate.members))
    DOMAINS.forEach((domain, index) => {
      if (new Set(electorate.members.map(domain)).size >= 3) expect(found[index], `seed ${seed}`).toBe("1")
    })
    for (const self of voters) expect(chooseVoters({ ...electorate, voters, self }), `seed ${seed}`).toBeNull()
  }
})

test("with a chosen data centre, the steps are safe and end, with a majority there if it has two nodes", () => {
  for (let seed = 0; seed < SEEDS; seed++) {
    const centre = `dc${seed % 2}`
    const faulty = { ...draw(new SimulatedRandom(seed), true), centre }
    if (hasMajority(faulty, faulty.voters)) settle(faulty, seed)
    const healthy = { ...draw(new SimulatedRandom(seed), false), centre }
    const voters = settle(healthy, seed)
    const isThere = ({ dataCenter }: NodeDescriptor): boolean => dataCenter === centre
    const there = voters.filter((node) => isThere(memberOf(healthy, node)))
    if (healthy.members.filter(isThere).length < 2)
      expect(voters, `seed ${seed}`).toEqual(settle({ ...healthy, centre: undefined }, seed))
    else expect(2 * there.length, `seed ${seed}`).toBeGreaterThan(voters.length)
    for (const self of voters) expect(chooseVoters({ ...healthy, voters, self }), `seed ${seed}`).toBeNull()
  }
})
