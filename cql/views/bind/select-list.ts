import { InvalidRequestError } from "../../errors.ts"
import type { Selector } from "../../language/ast-dml.ts"
import type { Selectable } from "../../language/ast-terms.ts"
import { expressionCql } from "../../terms/expression-tree.ts"
import type { Output } from "../plan/operator.ts"
import type { Scope } from "./scope.ts"

/**
 * The select list of one SELECT. A selector can use the aliases before it, and the names of all terms of GROUP BY.
 * Methods throw InvalidRequestError.
 */
export class SelectList {
  readonly scope: Scope
  readonly #starred: readonly Output[]
  readonly #selectors: readonly Selector[]
  readonly #bound = new Map<Selector, Output>()
  readonly #view: string

  /** REQUIRES: every selector has an alias. */
  constructor(scope: Scope, starred: readonly Output[], selectors: readonly Selector[], view: string) {
    this.scope = scope
    this.#starred = starred
    this.#selectors = selectors
    this.#view = view
    for (const output of starred) this.#declare(output)
  }

  get names(): string[] {
    return [...this.#starred.map(({ name }) => name), ...this.#selectors.map(({ alias }) => alias as string)]
  }

  /** Binds the selectors that need no later name, and returns all that are bound. */
  ready(): Output[] {
    const ready = this.#selectors.flatMap((each) => (this.scope.canBind(each.selectable) ? this.#bind(each) : []))
    return [...this.#starred, ...ready]
  }

  /** A column that is selected twice under one name is returned once. */
  outputs(): Output[] {
    const all = [...this.#starred, ...this.#selectors.map((each) => this.#bind(each))]
    return [...new Map(all.map((output) => [output.name, output])).values()]
  }

  /** Returns the selector with this name. */
  named(name: string): Output | undefined {
    const selector = this.scope.aliases.has(name) ? undefined : this.#selectors.find(({ alias }) => alias === name)
    const node = selector === undefined ? this.scope.aliases.get(name) : this.#bind(selector).node
    return node === undefined ? undefined : { name, node }
  }

  /** Returns the selector that a term such as the 2 of `ORDER BY 2` stands for, or null for any other term. */
  atPosition(term: Selectable, clause: "GROUP BY" | "ORDER BY"): Output | null {
    if (term.kind !== "constant" || term.type !== "integer") return null
    // The syntax tree does not record where in the list a star was.
    const isMixed = this.#starred.length > 0 && this.#selectors.length > 0
    const at = Number(term.text) - 1
    const selector = isMixed ? undefined : this.#selectors[at]
    const output = selector === undefined ? (isMixed ? undefined : this.#starred[at]) : this.#bind(selector)
    if (output !== undefined && (selector !== undefined || clause === "GROUP BY")) return output
    throw new InvalidRequestError(
      clause === "GROUP BY" && !isMixed
        ? `GROUP BY position ${term.text} is not in the select list`
        : `Position ${term.text} is not in a select list without *: name the column`,
    )
  }

  /** Binds a term of ORDER BY or DISTINCT ON. */
  orderTerm(node: Selectable): Selectable {
    const selected = node.kind === "column" ? this.named(node.name) : this.atPosition(node, "ORDER BY")
    return selected?.node ?? this.scope.bind(node)
  }

  #bind(selector: Selector): Output {
    const { selectable, alias, text } = selector
    const output =
      this.#bound.get(selector) ??
      this.#declare({ name: alias as string, node: this.scope.bind(selectable), spelling: text })
    this.#bound.set(selector, output)
    return output
  }

  #declare(output: Output): Output {
    const { name, node } = output
    const other = this.scope.aliases.get(name)
    if (other !== undefined && expressionCql(other) !== expressionCql(node)) throw twoColumns(this.#view, name)
    this.scope.aliases.set(name, node)
    return output
  }
}

export function twoColumns(view: string, name: string): InvalidRequestError {
  return new InvalidRequestError(`Materialized view '${view}' has two columns ${name}: give one another name with AS`)
}
