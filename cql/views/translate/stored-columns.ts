// What the descriptors of a stored view tell about its columns, and about the nulls that its keys left out.
import { resolveTable } from "../../../data/schema/resolve-schema.ts"
import type { KeyspaceDescriptor, TableDescriptor } from "../../../data/schema/schema.ts"
import { rowsTable, shownTable } from "../../../data/schema/shown-table.ts"
import { sideIndex } from "../../../data/views/join-sides.ts"
import { versionOf } from "../stored/dependencies.ts"
import { listedNamesOf } from "../stored/listed-columns.ts"
import type { Column } from "./scope.ts"

/** What makes a term a part of a key. */
export type KeyClause = "groups" | "ranking" | "primaryKey"

export class StoredColumns {
  readonly #root: TableDescriptor
  /** The view, and the views that are its stages. */
  readonly #views: readonly TableDescriptor[]
  readonly #columns: readonly Column[]

  constructor(keyspace: KeyspaceDescriptor, root: TableDescriptor) {
    this.#root = root
    this.#views = versionOf(keyspace, root).filter(({ view }) => view !== null && view.partOf === undefined)
    this.#columns = this.#views.flatMap(columnsOfTable)
  }

  /** Finds a column of the view or of a stage, including the key columns that the compiler has added. */
  named(name: string): Column | undefined {
    return this.#columns.find((each) => each.name === name)
  }

  isKey(name: string): boolean {
    return this.#columns.some((each) => each.name === name && !each.isNullable)
  }

  /**
   * Whether a join may have kept the rows in which a term is null. A join that needed no stage did so if its own key determines
   * the term, or if the term is a key column of a LEFT JOIN's table. `names` are those that the term's column may have.
   */
  keptNullsOfJoin(clause: KeyClause, names: readonly string[]): boolean {
    const views =
      clause === "primaryKey" ? [this.#root] : this.#views.filter(({ view }) => view?.[clause] !== undefined)
    const joins = views.filter(({ view }) => view?.join !== undefined)
    const columns = joins.flatMap(columnsOfTable).filter(({ name }) => names.includes(name))
    return joins.length > 0 && (columns.length === 0 || columns.some(({ isNullable }) => isNullable))
  }
}

/** Returns the columns that a query can name in a table or view, in the order of `*`. */
export function columnsOfTable(descriptor: TableDescriptor): Column[] {
  const [table, listed, join] = [resolveTable(descriptor), listedNamesOf(descriptor), descriptor.view?.join]
  const outerSides = [false, join?.isOuter, ...(join?.further ?? []).map(({ isOuter }) => isOuter)]
  const outer = join?.origins.flatMap(({ side, shown }) =>
    outerSides[sideIndex(side)] ? join.columns[shown]?.name : [],
  )
  const isInKey = (name: string): boolean => (rowsTable(table).columnByName.get(name)?.position ?? 0) >= 0
  const placeOf = ({ name }: Column): number => (listed.includes(name) ? listed.indexOf(name) : listed.length)
  return shownTable(table)
    .columns.map(({ name, type, position }) => ({
      name,
      type,
      isNullable: position < 0 || !isInKey(name) || outer?.includes(name) === true,
      isUnlisted: !listed.includes(name),
    }))
    .toSorted((a, b) => placeOf(a) - placeOf(b))
}
