// Tests short statements whose cost could grow polynomially or exponentially with their length. Each must finish
// quickly or be rejected.
import { beforeAll, expect, onTestFinished, test, vi } from "vitest"
import { nativeType } from "../../data/types/type-name.ts"
import { operationsOf } from "../../data/types/type-operations.ts"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientResult } from "../../simulation/cluster/simulated-client.ts"

let ask: (text: string) => Promise<ClientResult>
const nested = (around: string, depth: number, inner: string): string =>
  depth === 0 ? inner : around.replace("$", nested(around, depth - 1, inner))
const HUNDRED = `(${Array.from({ length: 100 }, (_, index) => index).join()})`

beforeAll(async () => {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 1 })
  ask = (text) => cluster.wait(cluster.client(1).query(text))
  await ask("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  await ask("CREATE TABLE ks.t (k int PRIMARY KEY, v int)")
  await ask("CREATE TABLE ks.wide (a int, b int, c int, d int, v text, PRIMARY KEY ((a, b), c, d))")
})

test.each([
  ["abs($)", 1],
  ["abs($ + 1)", 26],
  ["blob_as_int(int_as_blob($))", 1],
  ["mask_replace($, 7)", 7],
])("%s, 25 deep", async (around, result) => {
  await ask(`INSERT INTO ks.t (k, v) VALUES (1, ${nested(around, 25, "(int) 1")})`)
  expect((await ask("SELECT v FROM ks.t")).rows[0]?.[0]?.readInt32BE()).toBe(result)
})

test("nested to_json calls, which double the size, stop at a limit", async () => {
  await expect(ask(`SELECT ${nested("to_json($)", 40, "key")} FROM system.local`)).rejects.toThrow(
    "has more than 16777216 bytes",
  )
})

test("the product of partitions, rows and bytes of a write is limited", async () => {
  const partitions = `a IN ${HUNDRED} AND b IN ${HUNDRED}`
  for (const write of ["UPDATE ks.wide SET v = ''", "DELETE FROM ks.wide"]) {
    await expect(ask(`${write} WHERE ${partitions} AND c IN ${HUNDRED} AND d IN ${HUNDRED}`)).rejects.toThrow(
      "produces 100000000 values",
    )
  }
  await expect(
    ask(`UPDATE ks.wide SET v = '${"x".repeat(1_000_000)}' WHERE ${partitions} AND c = 1 AND d = 1`),
  ).rejects.toThrow("bytes to 10000 rows")
  expect((await ask("SELECT * FROM ks.wide")).rows).toEqual([])
})

test("the expanded size of nested user types is limited, whether an inner or an outer type grows", async () => {
  const fields = (type: string): string => Array.from({ length: 50 }, (_, index) => `f${index} frozen<${type}>`).join()
  await ask("CREATE TYPE ks.u0 (a int)")
  for (const level of [1, 2]) await ask(`CREATE TYPE ks.u${level} (${fields(`u${level - 1}`)})`)
  for (const text of [
    `CREATE TYPE ks.u3 (${fields("u2")})`,
    `ALTER TABLE ks.t ADD (${fields("u2")})`,
    `ALTER TYPE ks.u0 ADD b tuple<${"int, ".repeat(50)}int>`,
  ]) {
    await expect(ask(text)).rejects.toThrow("at most 70000 are allowed")
  }
})

test("thousands of conditions on one collection are each tested", async () => {
  const numbers = Array.from({ length: 3000 }, (_, index) => (index * 7) % 3000)
  await ask("CREATE TABLE ks.lists (k int PRIMARY KEY, v int, l list<int>)")
  await ask(`INSERT INTO ks.lists (k, l) VALUES (1, [${numbers.join()}])`)
  const update = `UPDATE ks.lists SET v = 1 WHERE k = 1 IF ${numbers.map((n) => `l CONTAINS ${n}`).join(" AND ")}`
  expect((await ask(update)).rows[0]?.[0]?.[0]).toBe(1)
  for (const absent of [-1, 3000]) expect((await ask(`${update} AND l CONTAINS ${absent}`)).rows[0]?.[0]?.[0]).toBe(0)
})

test("write times of many elements and slices of one map cost one search each", async () => {
  const keys = Array.from({ length: 500 }, (_, index) => index - 100)
  const writes = keys
    .filter((key) => key % 2 === 0)
    .map((key) => `UPDATE ks.maps USING TIMESTAMP ${1000 + key} SET m[${key}] = 0 WHERE k = 1;`)
  await ask("CREATE TABLE ks.maps (k int PRIMARY KEY, m map<int, int>)")
  await ask(`BEGIN BATCH ${writes.join(" ")} APPLY BATCH`)
  const compare = vi.spyOn(operationsOf(nativeType("int")), "compare")
  onTestFinished(() => compare.mockRestore())
  const times = async (selector: (key: number) => string): Promise<(number | null)[] | undefined> =>
    (await ask(`SELECT ${keys.map(selector).join()} FROM ks.maps`)).rows[0]?.map((time) => time?.readInt32BE(4) ?? null)
  expect(await times((key) => `writetime(m[${key}])`)).toEqual(keys.map((key) => (key % 2 === 0 ? 1000 + key : null)))
  expect(await times((key) => `maxwritetime(m[${key - 2}..${key}])`)).toEqual(keys.map((key) => 1000 + (key & ~1)))
  expect(compare.mock.calls.length).toBeGreaterThan(keys.length)
  expect(compare.mock.calls.length).toBeLessThan(60 * keys.length)
})

test("tables gain, rename and lose thousands of columns in single statements", async () => {
  const names = (prefix: string): string[] => Array.from({ length: 2000 }, (_, index) => prefix + (1000 + index))
  const [keys, values] = [names("c"), names("v")]
  await ask(`CREATE TABLE ks.many (k int, ${keys.map((name) => `${name} int`).join()},
    PRIMARY KEY (k, ${keys.join()}))`)
  await ask(`ALTER TABLE ks.many ADD (${values.map((name) => `${name} int`).join()})`)
  await ask(`ALTER TABLE ks.many DROP (${values.slice(1).join()})`)
  await ask(`ALTER TABLE ks.many RENAME ${keys.map((name) => `${name} TO x${name}`).join(" AND ")} AND xc1000 TO c1001`)
  await ask(`CREATE MATERIALIZED VIEW ks.by_v AS SELECT * FROM ks.t
    WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)`)
  await ask(`ALTER TABLE ks.t ADD (${values.map((name) => `${name} int`).join()})`)
  await ask("INSERT INTO ks.t (k, v, v2999) VALUES (2, 2, 9)")
  await ask("WAIT FOR VIEW ks.by_v")
  expect((await ask("SELECT v2999 FROM ks.by_v WHERE v = 2")).rows[0]?.[0]?.readInt32BE()).toBe(9)
  expect((await ask("SELECT c1001, xc2999, v1000 FROM ks.many")).rows).toEqual([])
  await expect(ask("SELECT v1001 FROM ks.many")).rejects.toThrow("Undefined column name v1001")
})
