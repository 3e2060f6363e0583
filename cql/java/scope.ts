// Tracks the local variables of a Java body during translation. Each variable gets a unique JavaScript name and is
// declared at the top of the function, because Java lets a later switch case use a variable that an earlier case
// declared.
//
// The scope also numbers JVM local variable slots, because NullPointerException messages name a variable by its slot.
import { type JavaType, typeText } from "./java-type.ts"
import type { Constant } from "./constants.ts"
import { JavaError, type JavaNode } from "./syntax.ts"

export interface Local {
  readonly name: string
  readonly type: JavaType
  /** The variable's name in the generated JavaScript. */
  readonly code: string
  /** The variable's name in a NullPointerException message, such as "<local4>". Bytecode has no variable names. */
  readonly origin: string | undefined
  readonly isFinal: boolean
  /** The value of a final variable that is initialized with a constant. */
  readonly constant: Constant | undefined
  /** True for the parameter of a catch clause, which may be rethrown even if its type is a checked exception. */
  readonly isCaught: boolean
}

export class Scope {
  readonly #blocks: Map<string, Local>[] = [new Map()]
  readonly #slots: number[] = []
  /** The names that the body reads. The Java compiler allocates no slot for a variable that is never read. */
  readonly #read: ReadonlySet<string>
  readonly declared: string[] = []
  /** The variables that are definitely assigned at the current point of the translation. */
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

  /** Skips slots that the Java compiler uses for hidden variables, for example in an enhanced for loop. */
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

  /** Declares a field of the class that surrounds the body. Local variables may shadow it. */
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

  /** Allocates a JavaScript variable and returns its name. */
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

/** Returns the variables that are definitely assigned on every one of the given paths. */
export function assignedOnAllPaths(ways: readonly ReadonlySet<Local>[]): Set<Local> {
  const [first, ...others] = ways
  return new Set([...(first ?? [])].filter((local) => others.every((way) => way.has(local))))
}
