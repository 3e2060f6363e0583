// The console's panels, through the requests that they send. cluster-tests/page tests how the responses are drawn.
import { expect } from "vitest"
import type { FoundKey } from "../../cli/local/console/find-replicas.ts"
import type { ReplicasResponse, SchemaResponse, StatementResponse } from "../../cli/local/console/query-responses.ts"
import type { ViewsResponse } from "../../cli/local/console/view-types.ts"
import { KEYSPACE, KINDS, type Kind, TABLES, VIEWS, storesNoRows, ofEach } from "./kinds.ts"
import { INTERNAL_NAME, type Tool, hasRows } from "./tool.ts"

const CONSOLE = "/cluster/console"

export const CONSOLE_TOOLS: readonly Tool[] = [
  {
    name: "console: Query",
    async run(cluster) {
      const read = async ({ name }: Kind): Promise<string[]> => {
        const statement = `SELECT * FROM ${KEYSPACE}.${name}`
        const { columns, rows } = await cluster.post<StatementResponse>(`${CONSOLE}/query`, { statement })
        return [columns.map((column) => column.name), ...rows].map((row) => row.join())
      }
      return hasRows(await ofEach(read))
    },
  },
  {
    name: "console: Schema",
    async run(cluster) {
      const { keyspaces } = await cluster.post<SchemaResponse>(`${CONSOLE}/schema`)
      const { tables } = keyspaces.find(({ name }) => name === KEYSPACE)!
      expect(tables.map(({ name }) => name)).toEqual(KINDS.map(({ name }) => name).sort())
      return (kind) => {
        const { columns, isView } = tables.find(({ name }) => name === kind.name)!
        expect(columns.map(({ name }) => name).join()).toBe(kind.csv[0])
        expect(isView).toBe(VIEWS.includes(kind))
      }
    },
  },
  {
    name: "console: Where is a key?",
    async run(cluster) {
      const find = async (table: string, key: string): Promise<FoundKey[]> =>
        (await cluster.post<{ copies: FoundKey[] }>(`${CONSOLE}/copies`, { table, key })).copies
      const found = await ofEach(({ name }) => find(`${KEYSPACE}.${name}`, "1"), TABLES)
      return async (kind) => {
        for (const source of sourcesOf(kind)) {
          expect(JSON.stringify(found[source])).not.toMatch(INTERNAL_NAME)
          const copy = found[source]!.find(({ table }) => table === `${KEYSPACE}.${kind.name}`)!
          expect(copy === undefined, source).toBe(storesNoRows(kind))
          if (storesNoRows(kind)) continue
          // The key that is shown can be typed, here and in nodetool.
          expect((await find(copy.table, copy.key))[0]).toEqual(copy)
          const query = new URLSearchParams({ keyspace: KEYSPACE, table: kind.name, key: copy.key })
          const { token } = await cluster.post<{ token: string }>(`/operations/getendpoints?${query}`)
          expect(Number(token) / 2 ** 64 + 0.5).toBeCloseTo(copy.place, 8)
        }
      }
    },
  },
  {
    name: "console: Replicas",
    async run(cluster) {
      const compare = ({ name }: Kind): Promise<ReplicasResponse> =>
        cluster.post(`${CONSOLE}/replicas`, { keyspace: KEYSPACE, table: name, key: ["1"] })
      const compared = await ofEach(compare, TABLES)
      return (kind) => {
        for (const source of sourcesOf(kind)) {
          const { groups, notes, skippedViews } = compared[source]!
          expect(skippedViews).toEqual([])
          const own = groups.filter(({ table }) => table === `${KEYSPACE}.${kind.name}`)
          const lines = own.flatMap((group) => group.lines)
          const values = lines.flatMap((line) => Object.values(line.values))
          const shown = [own.map(({ key }) => key), lines.map(({ label }) => label), values]
          expect(JSON.stringify(shown)).not.toMatch(INTERNAL_NAME)
          expect(values.filter(({ isStale }) => isStale)).toEqual([])
          // The join reads this table itself, and totals store no rows.
          if ((["joined", "with_index"].includes(kind.name) && source === "shops") || storesNoRows(kind))
            expect(notes.join()).toContain(kind.name)
          else
            expect(
              own.filter(({ isStage }) => !isStage).flatMap((group) => group.lines),
              source,
            ).not.toEqual([])
        }
      }
    },
  },
  {
    name: "console: Views",
    kinds: VIEWS,
    async run(cluster) {
      const { views } = await cluster.post<ViewsResponse>(`${CONSOLE}/views`)
      expect(JSON.stringify(views)).not.toMatch(INTERNAL_NAME)
      return async (kind) => {
        expect(views.map((view) => view.view_name)).toContain(kind.name)
        const body = { keyspace: KEYSPACE, view: kind.name }
        const { query } = await cluster.post<{ query: string }>(`${CONSOLE}/view-plan`, body)
        expect(query).toMatch(/^SELECT/)
        expect((await cluster.definition(kind)).replaceAll("\n    ", "\n")).toContain(query)
      }
    },
  },
]

function sourcesOf({ name, from }: Kind): readonly string[] {
  return from.length === 0 ? [name] : from
}
