// Syntax tree types for CQL expressions: terms and selectables. Nodes are immutable plain data, discriminated by
// `kind`.
//
// A Term appears where a value is expected (VALUES, WHERE, SET, LIMIT) and never refers to a column. A Selectable
// appears in a SELECT clause; it can be any kind of Term node, or a node that reads a column. Composite nodes are
// therefore generic in the type of their children, and every Term is a Selectable.
import type { ComparisonOperator } from "../../data/schema/comparison.ts"
import type { QuantifiedOperator, SymbolOperator } from "./sql-symbols.ts"

/** A type as written. User-defined types are not yet resolved. */
export type TypeNode =
  | { readonly kind: "native"; readonly name: string }
  | { readonly kind: "list"; readonly element: TypeNode }
  | { readonly kind: "set"; readonly element: TypeNode }
  | { readonly kind: "map"; readonly key: TypeNode; readonly value: TypeNode }
  | { readonly kind: "tuple"; readonly elements: readonly TypeNode[] }
  | { readonly kind: "vector"; readonly element: TypeNode; readonly dimension: number }
  | { readonly kind: "frozen"; readonly type: TypeNode }
  | { readonly kind: "user"; readonly keyspace: string | null; readonly name: string }
  /** A quoted class name. */
  | { readonly kind: "custom"; readonly className: string }

/** The lexical type of a constant. Cassandra's error messages use these names in upper case. */
export type ConstantType = "string" | "integer" | "float" | "boolean" | "duration" | "uuid" | "hex"

export interface Constant {
  readonly kind: "constant"
  readonly type: ConstantType
  /**
   * A string has its quotes removed and doubled quotes unescaped. Any other constant is kept as written, including a
   * sign or a `0x` prefix.
   */
  readonly text: string
}
export interface NullTerm {
  readonly kind: "null"
}
export interface BindMarker {
  readonly kind: "marker"
  /** The zero-based position among the statement's bind markers. A name that occurs twice counts as two markers. */
  readonly index: number
  /** Null for `?`. */
  readonly name: string | null
  /** Set within a computed query (terms/parameters.ts). */
  readonly isParameter?: true
}

/** A reference to a transaction's LET variable: `a`, `a.column`, `a.column[key]` or `a.column.field`. */
export interface Reference {
  readonly kind: "reference"
  readonly variable: string
  /** The column, followed by names of fields and keys of elements. */
  readonly path: readonly (string | Term)[]
}

/** A function name. A null `keyspace` means a native function or a function in the session's keyspace. */
export interface FunctionName {
  readonly keyspace: string | null
  readonly name: string
  /** Set not by the parser but on the calls in a stored view definition. It overrides `FunctionSite.view`. */
  readonly view?: "definition" | "query"
}

/** `[a, b]`: a list or a vector. */
export interface ListNode<E> {
  readonly kind: "list"
  readonly elements: readonly E[]
}
/** `{a, b}`. */
export interface SetNode<E> {
  readonly kind: "set"
  readonly elements: readonly E[]
}
/**
 * `{k: v}`. `{}` is also parsed as a map, although it may be an empty set or UDT. In a Selectable, keys that were
 * parsed as columns may be the field names of a UDT.
 */
export interface MapNode<E> {
  readonly kind: "map"
  readonly entries: readonly MapEntryNode<E>[]
}
export interface MapEntryNode<E> {
  readonly key: E
  readonly value: E
}
/** `{field: v}`: a UDT literal. It occurs only in Terms; in a Selectable the same syntax is parsed as a MapNode. */
export interface UserTypeNode<E> {
  readonly kind: "udt"
  readonly fields: readonly { readonly name: string; readonly value: E }[]
}
/** `(a, b)`. With a single element it may be just a parenthesized expression, depending on the context. */
export interface TupleNode<E> {
  readonly kind: "tuple"
  readonly elements: readonly E[]
}
export interface FunctionNode<E> {
  readonly kind: "function"
  readonly name: FunctionName
  readonly arguments: readonly E[]
  /** The condition of `FILTER (WHERE ...)`. It occurs only in Selectables. */
  readonly filter?: E
  /** Set for `f(DISTINCT ...)`. It occurs only in Selectables. */
  readonly isDistinct?: true
  /** The ORDER BY among an aggregate's arguments, or in its WITHIN GROUP. It occurs only in Selectables. */
  readonly orderBy?: readonly AggregateOrder[]
  /** It occurs only in the select list, QUALIFY and ORDER BY of a view definition. */
  readonly over?: Window
}
export interface Window {
  readonly partitionBy: readonly Selectable[]
  readonly orderBy: readonly SortKey[]
  readonly frame?: Frame
  /** The definition in the WINDOW clause that this one extends. The parser resolves it, and sets `isNamed` instead. */
  readonly base?: string
  readonly isNamed?: true
}
export interface Frame {
  readonly unit: "rows" | "range" | "groups"
  readonly start: FrameBound
  readonly end: FrameBound
}
export interface FrameBound {
  readonly side: "preceding" | "current" | "following"
  /** Absent for UNBOUNDED and CURRENT ROW. */
  readonly offset?: Selectable
}
export type WindowCall = (FunctionNode<Selectable> | CountRowsNode) & { readonly over: Window }
export interface SortKey {
  readonly expression: Selectable
  readonly descending: boolean
  /** Set by NULLS FIRST or NULLS LAST. */
  readonly nullsFirst?: boolean
}
export interface AggregateOrder extends SortKey {
  readonly nullsFirst: boolean
}
/** `(type) a`. */
export interface TypeHintNode<E> {
  readonly kind: "typeHint"
  readonly type: TypeNode
  readonly operand: E
}
/** `CAST(a AS type)`. */
export interface CastNode<E> {
  readonly kind: "cast"
  /** Set by query rewrite if the operand is an exact sum, so that the cast fails where the sum on the table would. */
  readonly narrowsSum?: true
  readonly operand: E
  readonly type: TypeNode
}
export interface ArithmeticNode<E> {
  readonly kind: "arithmetic"
  readonly operator: "+" | "-" | "*" | "/" | "%"
  readonly left: E
  readonly right: E
}
/** `-a`, where `a` is not a numeric literal. A negative literal is a Constant with a sign. */
export interface NegationNode<E> {
  readonly kind: "negation"
  readonly operand: E
}

export type Term =
  | Constant
  | NullTerm
  | BindMarker
  | Reference
  | ListNode<Term>
  | SetNode<Term>
  | MapNode<Term>
  | UserTypeNode<Term>
  | TupleNode<Term>
  | FunctionNode<Term>
  | TypeHintNode<Term>
  | CastNode<Term>
  | ArithmeticNode<Term>
  | NegationNode<Term>

export interface ColumnNode {
  readonly kind: "column"
  readonly name: string
}
/** `COUNT(*)`; also written `COUNT(1)`. */
export interface CountRowsNode {
  readonly kind: "countRows"
  readonly filter?: Selectable
  readonly over?: Window
}
/** `WRITETIME(c)`, `MAXWRITETIME(c)`, `TTL(c)`; the operand is a column, an element, a slice or a field of one. */
export interface CellAttributeNode {
  readonly kind: "cellAttribute"
  /** No text is parsed as "cells", which returns the live cells as an encoded row. */
  readonly attribute: "writetime" | "maxwritetime" | "ttl" | "cells"
  readonly operand: Selectable
}
/** `a.field`. */
export interface FieldNode {
  readonly kind: "field"
  readonly operand: Selectable
  readonly field: string
}
/** `a[key]`. */
export interface ElementNode {
  readonly kind: "element"
  readonly operand: Selectable
  readonly key: Term
}
/** `a[from..to]`. An omitted bound is null. */
export interface SliceNode {
  readonly kind: "slice"
  readonly operand: Selectable
  readonly from: Term | null
  readonly to: Term | null
}

/** A SQL operator, which only materialized views accept. Its operands are in the order in which they are written. */
export interface SqlNode {
  readonly kind: "sql"
  readonly operator: SqlOperator
  readonly operands: readonly Selectable[]
  /** True for IS NOT, NOT BETWEEN, NOT IN, NOT LIKE, NOT ILIKE and NOT CONTAINS. */
  readonly isNegated?: true
}

/** A subquery in an expression of a view definition. It is replaced before the definition is bound (cql/views/lower). */
export interface SubqueryNode<Query = unknown> {
  readonly kind: "subquery"
  readonly query: Query
  /** Set for `ARRAY (query)`. */
  readonly isArray?: true
  /** `EXISTS (query)`, or `operand operator ANY (query)`. Without a test, the node is the query's only value. */
  readonly test?: "exists" | { readonly operand: Selectable; readonly operator: ComparisonOperator }
}

export type SqlOperator =
  | SymbolOperator
  | QuantifiedOperator
  | "or"
  | "and"
  | "not"
  | "||"
  | "="
  | "!="
  | "<"
  | "<="
  | ">"
  | ">="
  | "isNull"
  | "isTrue"
  | "isFalse"
  | "isDistinct"
  | "between"
  | "like"
  | "ilike"
  | "contains"
  | "containsKey"
  | "in"
  /** `a IN ?`. */
  | "inList"
  /** `CASE WHEN condition THEN result ... [ELSE result] END`. */
  | "case"
  /** `CASE subject WHEN value THEN result ... [ELSE result] END`. */
  | "caseOf"

export type Selectable =
  | Constant
  | NullTerm
  | BindMarker
  | Reference
  | ListNode<Selectable>
  | SetNode<Selectable>
  | MapNode<Selectable>
  | UserTypeNode<Selectable>
  | TupleNode<Selectable>
  | FunctionNode<Selectable>
  | TypeHintNode<Selectable>
  | CastNode<Selectable>
  | ArithmeticNode<Selectable>
  | NegationNode<Selectable>
  | ColumnNode
  | CountRowsNode
  | CellAttributeNode
  | FieldNode
  | ElementNode
  | SliceNode
  | SqlNode
  | SubqueryNode
