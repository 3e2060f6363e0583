import { seedBlock, seedRange } from "../tiers/sample.ts"

/** Samples one seed of `all`, unless POSTGRESQL_SEED sets the first seed or `variable` the number of queries. */
export function querySeeds(variable: string, queriesPerSeed: number, all: number): readonly number[] {
  const { POSTGRESQL_SEED: first, [variable]: queries } = process.env
  const sample = seedBlock(1, all, 0)
  const count = queries === undefined ? sample.length : Math.ceil(Number(queries) / queriesPerSeed)
  return (first ?? queries) === undefined ? sample : seedRange(Number(first ?? 0), count)
}
