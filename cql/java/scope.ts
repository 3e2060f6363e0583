// The local variables of a body while it is translated. Each gets a name of its own in JavaScript and is declared at the top
// of the function, since Java lets a later case of a switch use what an earlier one has declared.
import { type JavaType, typeText } from "./java-type.ts"
import type { Constant } from "./constants.ts"
import { JavaError, type JavaNode } from "./syntax.ts"

export interface Local {
  readonly name: string
  readonly type: JavaType
  readonly code: string
  /** As messages about null name it: the machine code has no names. */
  readonly origin: string | undefined
  readonly isFinal: boolean
  /** Of a final variable that is made with one. */
  readonly constant: Constant | undefined
  /** It holds what a catch clause caught, which may be thrown again. */
  readonly isCaught: boolean
}

export class Scope {
  readonly #blocks: Map<string, Local>[] = [new Map()]
  readonly #slots: number[] = []
  /** Names that are read somewhere; the compiler gives no slot to others. */
  readonly #read: ReadonlySet<string>
  readonly declared: string[] = []
  /** Those that have a value for certain, where the translation has come to. */
  assigned = new Set<Local>()
  #slot = 1

  constructor(read: ReadonlySet<string>) {
    this.#read = read
  }

  enter(): void {
    this.#blocks.push(new Map())
    this.#slots.push(this.#slot)
  }

  leave(): void {
    this.#blocks.pop()
    this.#slot = this.#slots.pop() as number
  }

  /** Slots that the compiler takes for itself, as a loop over a collection does. */
  reserve(slots: number): void {
    this.#slot += slots
  }

  find(name: string): Local | null {
    return this.#blocks.findLast((block) => block.has(name))?.get(name) ?? null
  }

  parameter(name: string, type: JavaType, index: number): Local {
    return this.#add(
      {
        name,
        type,
        code: `p${index}`,
        origin: `"<parameter${index + 1}>"`,
        isFinal: false,
        constant: undefined,
        isCaught: false,
      },
      true,
    )
  }

  /** A field of the class around the body, which local variables may hide. */
  field(name: string, type: JavaType): Local {
    return this.#add(
      { name, type, code: name, origin: `"this.${name}"`, isFinal: true, constant: undefined, isCaught: false },
      false,
    )
  }

  declare(
    name: string,
    type: JavaType,
    at: JavaNode,
    more: Partial<Pick<Local, "isFinal" | "constant" | "isCaught">> = {},
  ): Local {
    if (this.#blocks.some((block, index) => index > 0 && block.has(name)))
      throw new JavaError(at, `Duplicate local variable ${name}`)
    const origin = `"<local${this.#slot}>"`
    return this.#add(
      { name, type, code: this.temporary(), origin, isFinal: false, constant: undefined, isCaught: false, ...more },
      this.#read.has(name),
    )
  }

  /** A variable of the translation's own. */
  temporary(): string {
    const code = `v${this.declared.length}`
    this.declared.push(code)
    return code
  }

  #add(local: Local, hasSlot: boolean): Local {
    this.#blocks.at(-1)?.set(local.name, local)
    if (hasSlot) this.#slot += typeText(local.type) === "long" || typeText(local.type) === "double" ? 2 : 1
    return local
  }
}

/** Variables that have a value whichever way was taken. */
export function common(ways: readonly ReadonlySet<Local>[]): Set<Local> {
  const [first, ...others] = ways
  return new Set([...(first ?? [])].filter((local) => others.every((way) => way.has(local))))
}
