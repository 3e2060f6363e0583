// The level of a view without a stamp is inferred with today's parser, but must stay what release 0.5.0 inferred.
// Never regenerate testdata/levels.json to make this test pass.
import { readFileSync } from "node:fs"
import { expect, test } from "vitest"
import { unstampedLevel } from "../../coordinator/cluster/unstamped/unstamped-level.ts"
import { install } from "./open-archive.ts"

/** For each archive, one digit for each table of keyspace ks, in the order of their names. */
const LEVELS = JSON.parse(readFileSync(new URL("testdata/levels.json", import.meta.url), "utf8")) as Record<
  string,
  string
>

test.for(Object.entries(LEVELS))("the views of %s keep their feature levels", async ([archive, digits]) => {
  const cluster = install(archive, 0)
  await cluster.wait(cluster.startNode(1))
  const { tables } = cluster.state.schema.keyspaces.find(({ name }) => name === "ks")!
  expect(tables.map((table) => `${table.name} ${unstampedLevel(table)}`)).toEqual(
    Array.from(digits, (digit, at) => `${tables[at]?.name} ${digit}`),
  )
})
