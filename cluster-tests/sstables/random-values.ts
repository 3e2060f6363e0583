// Random CQL types and literals. Each type has few values, so that writes and deletions often meet.
import type { Random } from "../../runtime/random.ts"
import { pick } from "../../simulation/operator/draws.ts"

export interface Column {
  readonly name: string
  readonly type: string
  readonly values: readonly string[]
  /** Assignments that change a part of a multi-cell column. */
  readonly edits: readonly string[]
}

const UUIDS = ["ffffffff-0000-1000-8000-000000000001", "00000001-0001-1000-8000-000000000002"]
const KEY_TYPES: Readonly<Record<string, readonly string[]>> = {
  int: ["-1", "0", "7", "300", "70000"],
  bigint: ["-9223372036854775808", "1", "5000000000"],
  smallint: ["-2", "1", "999"],
  tinyint: ["-128", "0", "5"],
  varint: ["-300", "2", "123456789012345678901234567890"],
  decimal: ["-1.25", "0.5", "100"],
  float: ["-1.5", "0.25", "3"],
  double: ["-1e100", "0.1", "2"],
  boolean: ["false", "true"],
  text: ["'a'", "'ab'", "'żółw'", `'${"long ".repeat(30)}'`],
  ascii: ["'A'", "'b'", "'c'"],
  blob: ["0x00", "0x80ff", "0xff"],
  date: ["'1969-01-01'", "'2020-02-29'"],
  time: ["'00:00:01'", "'23:59:59.5'"],
  timestamp: ["-1000", "0", "1700000000000"],
  inet: ["'10.0.0.1'", "'::1'"],
  uuid: UUIDS,
  timeuuid: UUIDS,
  "frozen<tuple<int, text>>": ["(1, 'a')", "(-1, null)", "(1, 'b')"],
  "frozen<list<int>>": ["[1]", "[1, 2]", "[-3]"],
  "frozen<map<text, int>>": ["{'a': 1}", "{'a': 2, 'b': 3}"],
  "frozen<point>": ["{x: 1, label: 'a'}", "{x: -2, label: 'b'}"],
}
const EMPTY: Readonly<Record<string, string>> = { int: "blobAsInt(0x)", text: "''", blob: "0x" }

export function plainColumn(name: string, type: string, values = KEY_TYPES[type] ?? []): Column {
  return { name, type, values, edits: [] }
}

export function keyColumn(random: Random, name: string): Column {
  return plainColumn(name, pick(random, Object.keys(KEY_TYPES)))
}

export function withEmptyValue(column: Column): Column {
  const empty = EMPTY[column.type]
  return empty === undefined ? column : { ...column, values: [...column.values, empty] }
}

export function valueColumn(random: Random, name: string, major: number): Column {
  const plain = keyColumn(random, name)
  const { type, values } = plain
  const collection = (of: string, literals: string[], removals: string[]): Column => {
    const edits = [...literals.map((each) => `+ ${each}`), ...removals.map((each) => `- ${each}`)]
    return { name, type: of, values: literals, edits: edits.map((edit) => `${name} = ${name} ${edit}`) }
  }
  const sets = values.map((value) => `{${value}}`)
  const lists = values.map((value) => `[${value}, ${values[0]}]`)
  const maps = values.map((value, at) => `{${value}: ${at}}`)
  const fields = [`${name}.x = 5`, `${name}.x = null`, `${name}.label = 'c'`]
  const vectors = [
    plainColumn(name, "vector<float, 2>", ["[1, 2]", "[0.5, -1]"]),
    plainColumn(name, "vector<text, 2>", ["['a', 'bc']"]),
  ]
  if (random.float() < 0.5) return withEmptyValue(plain)
  return pick(random, [
    collection(`set<${type}>`, [...sets, `{${values.join(", ")}}`], sets),
    collection(`list<${type}>`, lists, []),
    collection(`map<${type}, int>`, maps, sets),
    { ...plainColumn(name, "frozen<point>"), type: "point", edits: fields },
    plainColumn(name, "duration", ["1mo2d", "-3h"]),
    ...(major >= 5 ? vectors : []),
  ])
}
