// Pieces of statements: text with values in it, of which nobody has decided yet whether they are written or bound.
import type { CqlType } from "../../data/cql-type.ts"
import { typeName } from "../../data/types/type-name.ts"

export interface Value {
  readonly type: CqlType
  /** Null: no literal says it, it can only be bound. */
  readonly literal: string | null
  /** Undefined: unset. */
  readonly bytes: Buffer | null | undefined
  /** The same value as a client may also send it: sets and maps in another order. Null: there is one form only. */
  readonly unusual: Buffer | null
}

/** The place of the value does not say its type: it is written before it. */
export interface HintedValue {
  readonly hinted: Value
}

export type Fragment = readonly (string | Value | HintedValue)[]

/** cql`${name} = ${value}`: strings, values and fragments. */
export function cql(
  strings: TemplateStringsArray,
  ...inner: readonly (string | number | Value | HintedValue | Fragment)[]
): Fragment {
  const parts: (string | Value | HintedValue)[] = [strings[0] as string]
  inner.forEach((part, index) => {
    if (Array.isArray(part)) parts.push(...(part as Fragment))
    else parts.push(typeof part === "number" ? String(part) : (part as string | Value | HintedValue))
    parts.push(strings[index + 1] as string)
  })
  return parts
}

export function join(fragments: readonly Fragment[], separator: string): Fragment {
  return fragments.flatMap((fragment, index) => (index === 0 ? fragment : [separator, ...fragment]))
}

export interface Written {
  readonly text: string
  readonly values: readonly (Buffer | null | undefined)[]
  /** Of named markers; null: they are all `?`. */
  readonly names: readonly string[] | null
}

export interface Writing {
  /** Whether a value that can be written is bound. */
  readonly binds: (value: Value) => boolean
  readonly named?: boolean
  /** Whether a value is bound in its other form. */
  readonly unusual?: (value: Value) => boolean
}

export const LITERAL: Writing = { binds: () => false }
export const BOUND: Writing = { binds: () => true }

export function write(fragment: Fragment, { binds, named = false, unusual = () => false }: Writing): Written {
  const values: (Buffer | null | undefined)[] = []
  const place = (value: Value): string => {
    if (value.literal !== null && !binds(value)) return value.literal
    values.push(value.unusual !== null && unusual(value) ? value.unusual : value.bytes)
    return named ? `:b${values.length}` : "?"
  }
  const text = fragment
    .map((part) =>
      typeof part === "string"
        ? part
        : "hinted" in part
          ? `(${typeName(part.hinted.type)})${place(part.hinted)}`
          : place(part),
    )
    .join("")
  return { text, values, names: named ? values.map((_, index) => `b${index + 1}`) : null }
}

/** Whether it has values that can only be bound. */
export function mustBind(fragment: Fragment): boolean {
  return fragment.some((part) => typeof part !== "string" && ("hinted" in part ? part.hinted : part).literal === null)
}
