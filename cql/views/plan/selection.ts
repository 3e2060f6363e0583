import type { Selector } from "../../language/ast-dml.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { columnNode, expressionCql, selectorName, selectorOf } from "../../terms/expression-tree.ts"
import { Join } from "./join.ts"
import { isKeyName, keyNameOf, wrappedIn } from "./nullable-keys.ts"
import { type Operator, type Output, operatorsIn } from "./operator.ts"
import { Scan } from "./scan.ts"

/** A select list to which further expressions can be added under unused names. */
export class Selection {
  readonly columns = new Map<string, Selectable>()
  readonly #input: Operator
  readonly #taken: Set<string>
  readonly #nameByText = new Map<string, string>()

  /** Added columns avoid the `reserved` names. */
  constructor(input: Operator, outputs: readonly Output[], reserved: Iterable<string> = []) {
    this.#input = input
    this.#taken = new Set(reserved)
    for (const { name, node } of outputs) this.#set(name, node)
  }

  get outputs(): Output[] {
    return [...this.columns].map(([name, node]) => ({ name, node }))
  }

  get selectors(): Selector[] {
    return [...this.columns].map(([name, node]) => selectorOf(node, name))
  }

  find(node: Selectable): string | undefined {
    return this.#nameByText.get(expressionCql(node))
  }

  /** Returns the name of the column that selects the expression, which is added if there is none. */
  select(node: Selectable, wanted?: string): string {
    return this.find(node) ?? this.add(node, wanted)
  }

  /** A name that is taken gets `prefix`, or else the name of the expression's table. */
  add(node: Selectable, wanted?: string, prefix = this.#tableOf(node)): string {
    const selectable = this.#input instanceof Join ? this.#input.unqualify(node) : node
    return this.#set(takeName(wanted ?? defaultName(selectable), prefix, this.#taken), node)
  }

  /** Resolves a name in PRIMARY KEY, which over a join may be that of any column. Throws InvalidRequestError. */
  keyName(written: string): string {
    // DESCRIBE may print the order of wrapped key columns, which later passes add.
    if (this.columns.has(written) || isKeyName(written) || !(this.#input instanceof Join)) return written
    return this.select(columnNode(this.#input.find(written).fullName))
  }

  #tableOf(node: Selectable): string {
    const input = this.#input
    if (input instanceof Join) return input.aliases[input.sidesOf(node)[0] ?? 0] as string
    const { alias, table } = scanOf(input)
    return alias ?? table.name
  }

  #set(name: string, node: Selectable): string {
    this.columns.set(name, node)
    this.#taken.add(name)
    if (this.find(node) === undefined) this.#nameByText.set(expressionCql(node), name)
    return name
  }
}

export function defaultName(selectable: Selectable): string {
  const value = wrappedIn(selectable)
  return value === null
    ? selectorName({ selectable, alias: null, text: expressionCql(selectable) })
    : keyNameOf(defaultName(value))
}

/** Returns the first table of a plan. */
export function scanOf(plan: Operator): Scan {
  return operatorsIn(plan).find((each) => each instanceof Scan) as Scan
}

/** Returns an unused name for an added column, and adds it to `taken`. */
export function takeName(column: string, table: string, taken: Set<string>): string {
  let name = column
  // The name of a hidden view must not show.
  while (taken.has(name)) name = `${/\$\d+$/.test(table) ? "subquery" : table}_${name}`
  taken.add(name)
  return name
}
