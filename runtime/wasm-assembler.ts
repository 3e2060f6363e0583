// A small WebAssembly assembler. A program is written as nested calls, such as
// `set("at", add(get("at"), constant(1)))`, and is assembled into a module when it is first needed. The few loops that
// are several times too slow in JavaScript can thus be kept as readable source, without a compiler, a build step or a
// binary in the repository.
//
// It supports only what those loops need: functions over 32-bit integers that share one exported memory, named locals,
// structured control flow, loads and stores of 1 to 16 bytes, 64-bit arithmetic, and SIMD pairs of doubles.
//
// Code is a tree, and `emit` turns its labels into the relative depths that the binary format uses. Only the names of
// locals are checked, by their types; the engine validates every module before it runs.

/** A label to branch to: the end of a `block`, the start of a `loop`. */
export class Label {}

interface Scope {
  readonly opcode: number
  readonly label: Label | null
  readonly body: Code
}
interface Branch {
  readonly to: Label
  readonly opcode: number
}
/**
 * A tree of instructions. The leaves are opcode and operand bytes; scopes and branches stay symbolic until they are
 * emitted.
 */
export type Code = number | Scope | Branch | readonly Code[]

const EMPTY = 0x40
const ELSE = 0x05
const END = 0x0b
const I32 = 0x7f
const I64 = 0x7e
const V128 = 0x7b

// The Node.js type definitions do not declare WebAssembly.
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object
  readonly Instance: new (module: object) => { readonly exports: unknown }
}

export const constant = (value: number): Code => [0x41, signed(BigInt(value))]
export const returned = (value: Code): Code => [value, 0x0f]

export const add = (a: Code, b: Code): Code => [a, b, 0x6a]
export const subtract = (a: Code, b: Code): Code => [a, b, 0x6b]
export const and = (a: Code, b: Code): Code => [a, b, 0x71]
export const or = (a: Code, b: Code): Code => [a, b, 0x72]
export const shiftLeft = (a: Code, bits: number): Code => [a, constant(bits), 0x74]
/** An unsigned (logical) shift. */
export const shiftRight = (a: Code, bits: number): Code => [a, constant(bits), 0x76]

export const isZero = (a: Code): Code => [a, 0x45]
export const equal = (a: Code, b: Code): Code => [a, b, 0x46]
export const different = (a: Code, b: Code): Code => [a, b, 0x47]
/** Comparisons are unsigned. */
export const below = (a: Code, b: Code): Code => [a, b, 0x49]
export const above = (a: Code, b: Code): Code => [a, b, 0x4b]
export const atLeast = (a: Code, b: Code): Code => [a, b, 0x4f]

/** Loads are little-endian and need not be aligned. */
export const load8 = (address: Code): Code => [address, 0x2d, 0, 0]
export const load16 = (address: Code): Code => [address, 0x2f, 0, 0]
export const load32 = (address: Code): Code => [address, 0x28, 0, 0]
export const store8 = (address: Code, value: Code): Code => [address, value, 0x3a, 0, 0]
export const store16 = (address: Code, value: Code): Code => [address, value, 0x3b, 0, 0]
export const store32 = (address: Code, value: Code): Code => [address, value, 0x36, 0, 0]
/** Copies 8 bytes. */
export const copy8 = (to: Code, from: Code): Code => [to, from, 0x29, 0, 0, 0x37, 0, 0]
/** Copies 16 bytes. */
export const copy16 = (to: Code, from: Code): Code => [to, from, 0xfd, 0, 0, 0, 0xfd, 11, 0, 0]
/** How many of the 8 bytes at `a` and `b` are equal before the first that differs; 8 when all are. */
export const equalBytes8 = (a: Code, b: Code): Code => [
  a,
  0x29,
  0,
  0,
  b,
  0x29,
  0,
  0,
  0x85,
  0x7a,
  0xa7,
  constant(3),
  0x76,
]
/**
 * A multiplicative hash of the first `bytes` of the 8 bytes at the address: the top `bits` bits of their product with
 * an odd 64-bit constant.
 */
export const hashBytes = (address: Code, bytes: number, bits: number): Code => [
  address,
  0x29,
  0,
  0,
  0x42,
  signed(BigInt.asIntN(64, 0x9e3779b97f4a7c15n << BigInt(64 - 8 * bytes))),
  0x7e,
  0x42,
  signed(BigInt(64 - bits)),
  0x88,
  0xa7,
]
export const fill = (at: Code, byte: Code, count: Code): Code => [at, byte, count, 0xfc, 11, 0]

/** Operations on 64-bit integers, which wrap around. */
export const longs = {
  constant: (value: bigint): Code => [0x42, signed(BigInt.asIntN(64, value))],
  /** Extends a 32-bit integer with zeros. */
  of: (value: Code): Code => [value, 0xad],
  load: (address: Code): Code => [address, 0x29, 0, 0],
  loadSigned8: (address: Code): Code => [address, 0x30, 0, 0],
  store: (address: Code, value: Code): Code => [address, value, 0x37, 0, 0],
  add: (a: Code, b: Code): Code => [a, b, 0x7c],
  multiply: (a: Code, factor: bigint): Code => [a, longs.constant(factor), 0x7e],
  xor: (a: Code, b: Code): Code => [a, b, 0x85],
  shiftLeft: (a: Code, bits: bigint): Code => [a, longs.constant(bits), 0x86],
  shiftRight: (a: Code, bits: bigint): Code => [a, longs.constant(bits), 0x88],
  rotateLeft: (a: Code, bits: bigint): Code => [a, longs.constant(bits), 0x89],
}

/** SIMD operations on two doubles in one 128-bit value (f64x2). */
export const doubles = {
  zero: [0xfd, 0x0c, new Array<number>(16).fill(0)] as Code,
  /** Loads the two floats at `address + offset` and converts them to doubles. */
  loadFloats: (address: Code, offset: number): Code => [address, 0xfd, 0x5d, 0, unsigned(offset), 0xfd, 0x5f],
  /** Loads one double into both lanes. */
  loadTwice: (address: Code): Code => [address, 0xfd, 0x0a, 0, 0],
  store: (address: Code, value: Code): Code => [address, value, 0xfd, 0x0b, 0, 0],
  add: (a: Code, b: Code): Code => [a, b, 0xfd, 0xf0, 1],
  subtract: (a: Code, b: Code): Code => [a, b, 0xfd, 0xf1, 1],
  multiply: (a: Code, b: Code): Code => [a, b, 0xfd, 0xf2, 1],
}

export const when = (condition: Code, then: Code, otherwise: Code | null = null): Code => [
  condition,
  { opcode: 0x04, label: null, body: otherwise === null ? then : [then, ELSE, otherwise] },
]
export function block(body: (end: Label) => Code): Code {
  const label = new Label()
  return { opcode: 0x02, label, body: body(label) }
}
/** Runs the body once, and again each time it branches to `again`. */
export function loop(body: (again: Label) => Code): Code {
  const label = new Label()
  return { opcode: 0x03, label, body: body(label) }
}
export const branch = (to: Label): Code => ({ to, opcode: 0x0c })
export const branchIf = (to: Label, condition: Code): Code => [condition, { to, opcode: 0x0d }]

/** The locals of a function by name. */
export class Locals<Name extends string> {
  readonly #names: readonly Name[]

  constructor(names: readonly Name[]) {
    this.#names = names
  }
  get(name: Name): Code {
    return [0x20, unsigned(this.#names.indexOf(name))]
  }
  set(name: Name, value: Code): Code {
    return [value, 0x21, unsigned(this.#names.indexOf(name))]
  }
  increase(name: Name, by: Code): Code {
    return this.set(name, add(this.get(name), by))
  }
}

export interface WasmFunction {
  readonly name: string
  readonly parameterCount: number
  readonly localCount: number
  readonly longCount: number
  readonly wideCount: number
  readonly body: Code
}

/**
 * Defines a function that takes 32-bit integers and returns one. `locals` are 32-bit integers, `long` locals have 64
 * bits, and `wide` ones 128.
 */
export function wasmFunction<P extends string, L extends string, W extends string = never>(
  name: string,
  parameters: readonly P[],
  locals: readonly L[],
  body: (locals: Locals<NoInfer<P | L | W>>) => Code,
  { long = [], wide = [] }: { readonly long?: readonly W[]; readonly wide?: readonly W[] } = {},
): WasmFunction {
  const code = body(new Locals<P | L | W>([...parameters, ...locals, ...long, ...wide]))
  const counts = { localCount: locals.length, longCount: long.length, wideCount: wide.length }
  return { name, parameterCount: parameters.length, ...counts, body: code }
}

/** Instantiates the module and returns its exports. Throws RangeError if its memory cannot be allocated. */
export function instantiate(module: Uint8Array): unknown {
  return new WebAssembly.Instance(new WebAssembly.Module(module)).exports
}

/**
 * Assembles a module. It exports the functions by name, and exports as `memory` a memory that starts with `pages` pages
 * of 64 KiB.
 */
export function wasmModule(functions: readonly WasmFunction[], pages: number): Uint8Array {
  const types = functions.map(({ parameterCount }) => [
    0x60,
    ...vector(new Array<number[]>(parameterCount).fill([I32])),
    1,
    I32,
  ])
  const exports = functions.map(({ name }, index) => [...text(name), 0, ...unsigned(index)])
  const bodies = functions.map(({ localCount, longCount, wideCount, body }) => {
    const locals = [3, ...unsigned(localCount), I32, ...unsigned(longCount), I64, ...unsigned(wideCount), V128]
    const code = [...locals, ...emit(body, []), END]
    return [...unsigned(code.length), ...code]
  })
  return Uint8Array.from([
    0,
    0x61,
    0x73,
    0x6d,
    1,
    0,
    0,
    0,
    ...section(1, vector(types)),
    ...section(3, vector(functions.map((_, index) => unsigned(index)))),
    ...section(5, vector([[0, ...unsigned(pages)]])),
    ...section(7, vector([...exports, [...text("memory"), 2, 0]])),
    ...section(10, vector(bodies)),
  ])
}

function emit(code: Code, scopes: readonly (Label | null)[]): number[] {
  if (typeof code === "number") return [code]
  if ("to" in code) return [code.opcode, ...unsigned(scopes.length - 1 - scopes.lastIndexOf(code.to))]
  if ("opcode" in code) return [code.opcode, EMPTY, ...emit(code.body, [...scopes, code.label]), END]
  return code.flatMap((part) => emit(part, scopes))
}

function section(id: number, content: number[]): number[] {
  return [id, ...unsigned(content.length), ...content]
}
function vector(items: readonly number[][]): number[] {
  return [...unsigned(items.length), ...items.flat()]
}
function text(name: string): number[] {
  return vector([...name].map((character) => [character.charCodeAt(0)]))
}

/** Encodes the value as unsigned LEB128. */
function unsigned(value: number): number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...unsigned(value >>> 7)]
}
function signed(value: bigint): number[] {
  const bits = Number(value & 0x7fn)
  return value >= -0x40n && value < 0x40n ? [bits] : [bits | 0x80, ...signed(value >> 7n)]
}
