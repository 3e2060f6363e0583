// The Java classes that a UDF body may use, with their supertypes and members, parsed from Java-like declarations:
//
//   class java.util.List<E> : Collection<E>
//     E get(int)                              an instance method that the runtime object has under the same name
//     boolean isEmpty() = $0.size() === 0     a JavaScript template: $0 is the object, $1... the arguments, each once,
//                                             in order
//     static <T> List<T> of(T...) = J.listOf($1)
//     new (int) = new J.ArrayList()
//     static int MAX_VALUE = 2147483647       a field, since it has no parentheses
import { assert } from "../../runtime/pure.ts"
import {
  type ClassType,
  type JavaType,
  OBJECT,
  boxed,
  classType,
  primitive,
  PRIMITIVES,
  sameType,
  simpleName,
  substitute,
  upperBound,
  VOID,
  widens,
} from "./java-type.ts"

export interface Member {
  readonly name: string
  readonly isStatic: boolean
  readonly isField: boolean
  /** The method's own type parameters. Those of its class are bound by the receiver's type. */
  readonly typeParameters: readonly string[]
  readonly parameters: readonly JavaType[]
  /** True for a varargs method, whose last parameter takes any number of arguments. */
  readonly isVarargs: boolean
  readonly returns: JavaType
  readonly template: string
}

export interface JavaClass {
  readonly name: string
  readonly parameters: readonly string[]
  readonly supertypes: readonly ClassType[]
  readonly members: readonly Member[]
}

/**
 * Matches the classes that can be named without a package. These are the imports of the class that Cassandra generates
 * around a UDF body.
 */
const IMPORTED = /^(?:java\.lang\.|java\.util\.)[A-Z]|^java\.nio\.ByteBuffer$|\.(?:UDTValue|TupleValue|UDFContext)$/

/**
 * Answers subtyping and member lookups for the Java translator. In member templates, `J` is the runtime library
 * (runtime.ts).
 */
export class ClassTable {
  readonly #classes = new Map<string, JavaClass>()
  readonly #bySimpleName = new Map<string, string>()

  /** REQUIRES: every class is declared exactly once. The order does not matter. */
  constructor(declarations: string) {
    const blocks = declarations.split(/^(?=class )/m).filter((block) => block.startsWith("class "))
    const heads = blocks.map((block) => {
      const head = /^class ([\w.]+)(?:<([\w, ]+)>)?(?: : (.*))?/.exec(block)
      assert(head !== null, `a class begins with its name: ${block.slice(0, 60)}`)
      this.#bySimpleName.set(simpleName(head[1] as string), head[1] as string)
      return {
        name: head[1] as string,
        parameters: head[2]?.split(/, */) ?? [],
        supertypes: head[3] ?? "",
        lines: block
          .split("\n")
          .slice(1)
          .filter((line) => line.trim() !== ""),
      }
    })
    for (const { name, parameters, supertypes, lines } of heads) {
      const parents = splitTypes(supertypes).map((text) => this.#declared(text, parameters) as ClassType)
      this.#classes.set(name, {
        name,
        parameters,
        supertypes: parents,
        members: lines.map((line) => this.#member(line.trim(), parameters)),
      })
    }
  }

  /** Finds a class by its fully qualified name, or by its simple name if it is imported. */
  find(name: string): JavaClass | null {
    const full = this.#bySimpleName.get(name)
    return this.#classes.get(full !== undefined && IMPORTED.test(full) ? full : name) ?? null
  }

  /**
   * Returns `type` viewed as its supertype `name`: ArrayList<Integer> as Collection is Collection<Integer>. Returns
   * null if `name` is not a supertype.
   */
  asSupertype(type: ClassType, name: string): ClassType | null {
    if (type.name === name) return type
    for (const parent of this.supertypesOf(type)) {
      const found = this.asSupertype(parent, name)
      if (found !== null) return found
    }
    return null
  }

  supertypesOf(type: ClassType): readonly ClassType[] {
    const found = this.#classes.get(type.name)
    if (found === undefined) return []
    return found.supertypes.map((parent) =>
      type.args.length === 0 ? classType(parent.name) : (substitute(parent, bindingsOf(found, type)) as ClassType),
    )
  }

  /** Returns the members with this name. The class's own members come before inherited ones. */
  membersOf(type: ClassType, name: string): { readonly member: Member; readonly owner: ClassType }[] {
    const found = this.#classes.get(type.name)
    const own = (found?.members ?? [])
      .filter((member) => member.name === name)
      .map((member) => ({ member, owner: type }))
    const inherited = [...this.supertypesOf(type), ...(type.name === OBJECT.name ? [] : [OBJECT])].flatMap((parent) =>
      this.membersOf(parent, name),
    )
    return [...own, ...inherited]
  }

  bindings(type: ClassType): Map<string, JavaType> {
    const found = this.#classes.get(type.name)
    return found === undefined ? new Map() : bindingsOf(found, type)
  }

  /** Returns the fully qualified names of this class and all its subclasses. */
  subclassesOf(name: string): string[] {
    return [...this.#classes.keys()].filter(
      (each) => name === OBJECT.name || this.asSupertype(classType(each), name) !== null,
    )
  }

  isSubtype(from: JavaType, to: JavaType): boolean {
    if (from.kind === "primitive" || to.kind === "primitive")
      return from.kind === "primitive" && to.kind === "primitive" && widens(from.name, to.name)
    if (from.kind === "null") return to.kind !== "void"
    if (to.kind === "class" && to.name === OBJECT.name) return from.kind !== "void"
    if (from.kind === "array" && to.kind === "array")
      return (
        sameType(from.element, to.element) ||
        (from.element.kind !== "primitive" && this.isSubtype(from.element, to.element))
      )
    if (from.kind !== "class" || to.kind !== "class") return sameType(from, to)
    const found = this.asSupertype(from, to.name)
    // A raw type converts to and from any parameterization. Java gives only an unchecked warning, which the user never
    // sees.
    return (
      found !== null &&
      (found.args.length === 0 ||
        to.args.length === 0 ||
        found.args.every((arg, index) => this.#contains(to.args[index] as JavaType, arg)))
    )
  }

  /** Whether a cast compiles, that is, whether a value of type `from` could be a `to` at run time. */
  isCastable(from: JavaType, to: JavaType): boolean {
    if (this.isSubtype(from, to) || this.isSubtype(to, from)) return true
    const names = [from, to].map((type) => (type.kind === "class" ? type.name : null))
    if (names.includes(null)) return false
    const below = new Set(this.subclassesOf(names[0] as string))
    return this.subclassesOf(names[1] as string).some((name) => below.has(name))
  }

  #contains(wanted: JavaType, given: JavaType): boolean {
    return wanted.kind === "wildcard" ? this.isSubtype(upperBound(given), wanted.bound) : sameType(wanted, given)
  }

  #declared(text: string, variables: readonly string[]): JavaType {
    const type = parseType(text, (name) => {
      if (variables.includes(name)) return { kind: "variable", name }
      const full = this.#bySimpleName.get(name)
      return full === undefined ? null : classType(full)
    })
    assert(typeof type !== "string", `the library knows the type ${text}`)
    return type
  }

  #member(line: string, outer: readonly string[]): Member {
    const parts = /^(static )?(?:<([\w, ]+)> )?(?:(new) |(\S+(?:, ?\S+>)*) (\w+))(?:\((.*?)\))?(?: = (.*))?$/.exec(line)
    assert(parts !== null, `a member of the library: ${line}`)
    const [, isStatic, own, made, type = "", name = "new", list, template] = parts
    const typeParameters = own?.split(/, */) ?? []
    const known = [...outer, ...typeParameters]
    const parameters = splitTypes(list ?? "").map((text) => this.#declared(text.replace("...", "[]"), known))
    const given = parameters.map((_, index) => `$${index + 1}`).join(", ")
    return {
      name,
      isStatic: isStatic !== undefined,
      isField: list === undefined,
      typeParameters,
      parameters,
      isVarargs: list?.endsWith("...") === true,
      returns: made === undefined ? this.#declared(type, known) : VOID,
      template: template ?? `$0.${name}(${given})`,
    }
  }
}

function bindingsOf({ parameters }: JavaClass, type: ClassType): Map<string, JavaType> {
  return new Map(parameters.map((name, index) => [name, upperBound(type.args[index] ?? OBJECT)]))
}

/** Splits a list of types at the commas outside angle brackets. */
export function splitTypes(text: string): string[] {
  const parts: string[] = []
  let depth = 0
  let start = 0
  for (let at = 0; at <= text.length; at++) {
    const character = text[at]
    if (character === "<") depth++
    else if (character === ">") depth--
    else if (character === undefined || (character === "," && depth === 0)) {
      parts.push(text.slice(start, at).trim())
      start = at + 1
    }
  }
  return parts.filter((part) => part !== "")
}

/** Parses a type. If it contains a name that `resolve` does not know, returns that name instead. */
export function parseType(text: string, resolve: (name: string) => JavaType | null): JavaType | string {
  const bare = text.trim()
  if (bare === "void") return VOID
  if (bare === "?") return { kind: "wildcard", bound: OBJECT }
  if (bare.startsWith("? ")) {
    const bound = bare.startsWith("? super ") ? OBJECT : parseType(bare.replace(/^\? extends /, ""), resolve)
    return typeof bound === "string" ? bound : { kind: "wildcard", bound }
  }
  const array = /^(.*)\[\s*\]$/s.exec(bare)
  if (array !== null) {
    const element = parseType(array[1] as string, resolve)
    return typeof element === "string" ? element : { kind: "array", element }
  }
  const known = PRIMITIVES.find((name) => name === bare)
  if (known !== undefined) return primitive(known)
  const generic = /^([^<]*)<(.*)>$/s.exec(bare)
  const name = (generic === null ? bare : (generic[1] as string)).replaceAll(/\s/g, "")
  const found = resolve(name)
  if (found === null) return name
  if (generic === null || found.kind !== "class") return found
  const args = splitTypes(generic[2] as string).map((arg) => parseType(arg, resolve))
  const unknown = args.find((arg) => typeof arg === "string")
  return unknown === undefined ? classType(found.name, args as JavaType[]) : unknown
}

/**
 * Returns a common supertype, for the branches of a conditional expression or for arguments that share a type variable.
 * Unless one type is a subtype of the other, only a few common supertypes are tried before falling back to Object.
 */
export function commonType(table: ClassTable, a: JavaType, b: JavaType): JavaType {
  const [left, right] = [boxed(a), boxed(b)]
  if (left.kind === "null") return right
  if (table.isSubtype(right, left)) return left
  if (table.isSubtype(left, right)) return right
  for (const name of [
    "java.lang.Number",
    "java.util.List",
    "java.util.Set",
    "java.util.Map",
    "java.util.Collection",
    "java.lang.CharSequence",
  ]) {
    const common = classType(name)
    if (table.isSubtype(left, common) && table.isSubtype(right, common)) return common
  }
  return OBJECT
}
