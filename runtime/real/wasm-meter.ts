// Rewrites a WebAssembly binary so that the host can stop it anywhere, on the same thread.
//
// The rewritten module has a fuel counter. Every function call and every iteration of a loop takes one unit, and a bulk
// memory instruction takes one more for each 32 bytes. When the counter is negative the module calls the imported
// function `meter.refuel`, which returns the next amount of fuel or throws. An exception unwinds the whole WebAssembly
// stack and leaves the instance's memory in an unknown state.
//
// INVARIANT: the work between two calls of `refuel` is bounded, because code without loops and calls runs straight to
// its end.
//
// The new import shifts the index of every function that the module defines by one, so the sections that name functions
// are rewritten too. Only the features that the QuickJS build uses are understood; anything else fails an assertion.
// Layout: https://webassembly.github.io/spec/core/binary/
import { Buffer, assert } from "../pure.ts"

const PREAMBLE_BYTES = 8
const SECTION = { custom: 0, type: 1, import: 2, global: 6, export: 7, start: 8, element: 9, code: 10 } as const
const KIND = { function: 0, memory: 2 } as const
const OP = {
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  brTable: 0x0e,
  call: 0x10,
  globalGet: 0x23,
  globalSet: 0x24,
  i32Const: 0x41,
  f32Const: 0x43,
  f64Const: 0x44,
  i32LtS: 0x48,
  i32Sub: 0x6b,
  i32ShrU: 0x76,
  prefixed: 0xfc,
} as const
const PREFIXED = { lastTruncation: 7, memoryCopy: 10, memoryFill: 11 } as const
const TYPE = { i32: 0x7f, function: 0x60, none: 0x40 } as const
const MUTABLE = 1
const LOG2_BYTES_PER_UNIT = 5

/** For each opcode, the number of LEB128 immediates that follow it, or -1 if the instruction needs special handling. */
const IMMEDIATES = new Int8Array(256).fill(-1)
for (const [first, last, count] of [
  [0x00, 0x01, 0],
  [0x02, 0x02, 1],
  [0x04, 0x04, 1],
  [0x05, 0x05, 0],
  [0x0b, 0x0b, 0],
  [0x0c, 0x0d, 1],
  [0x0f, 0x0f, 0],
  [0x11, 0x11, 2],
  [0x1a, 0x1b, 0],
  [0x20, 0x24, 1],
  [0x28, 0x3e, 2],
  [0x3f, 0x42, 1],
  [0x45, 0xc4, 0],
] as const)
  IMMEDIATES.fill(count, first, last + 1)

/** The metered binary. It imports `meter.refuel: () => i32`, and starts without fuel. */
export function meterWasm(binary: Uint8Array): Buffer {
  const input = new Cursor(binary, PREAMBLE_BYTES)
  const layout: Layout = { refuelType: 0, refuel: 0, fuel: 0 }
  const parts = [binary.subarray(0, PREAMBLE_BYTES)]
  while (input.at < binary.length) {
    const id = input.byte()
    const content = input.take(input.unsigned())
    // Custom sections are dropped: they name functions by their old indexes.
    if (id !== SECTION.custom) parts.push(Uint8Array.of(id), sized(rewriteSection(id, new Cursor(content), layout)))
  }
  return Buffer.concat(parts)
}

/**
 * The indexes of the type, function and globals that metering adds. Each is known before the first section that needs
 * it.
 */
interface Layout {
  refuelType: number
  /** The function index of `refuel`, which is the last import. */
  refuel: number
  /**
   * The index of the fuel global. The next global holds the length of a bulk memory instruction while it is being
   * charged.
   */
  fuel: number
}

function rewriteSection(id: number, section: Cursor, layout: Layout): Uint8Array {
  switch (id) {
    case SECTION.type:
      layout.refuelType = section.unsigned()
      section.replace(0, leb128(layout.refuelType + 1))
      return section.finish([TYPE.function, 0, 1, TYPE.i32])
    case SECTION.import:
      return addImport(section, layout)
    case SECTION.global: {
      layout.fuel = section.unsigned()
      section.replace(0, leb128(layout.fuel + 2))
      const zero = [TYPE.i32, MUTABLE, OP.i32Const, 0, OP.end]
      return section.finish([...zero, ...zero])
    }
    case SECTION.export:
      for (let left = section.unsigned(); left > 0; left--) {
        section.take(section.unsigned())
        if (section.byte() === KIND.function) shiftFunction(section, layout)
        else section.unsigned()
      }
      break
    case SECTION.start:
      shiftFunction(section, layout)
      break
    case SECTION.element:
      for (let left = section.unsigned(); left > 0; left--) shiftElements(section, layout)
      break
    case SECTION.code:
      meterFunctions(section, layout)
  }
  return section.finish()
}

function addImport(section: Cursor, layout: Layout): Uint8Array {
  const count = section.unsigned()
  section.replace(0, leb128(count + 1))
  for (let index = 0; index < count; index++) {
    section.take(section.unsigned())
    section.take(section.unsigned())
    const kind = section.byte()
    assert(kind === KIND.function || kind === KIND.memory, "the module imports only functions and memory")
    if (kind === KIND.function) layout.refuel++
    else if (section.byte() === 1) section.unsigned()
    section.unsigned()
  }
  const names = [...sized(Buffer.from("meter")), ...sized(Buffer.from("refuel"))]
  return section.finish([...names, KIND.function, ...leb128(layout.refuelType)])
}

function shiftFunction(code: Cursor, { refuel }: Layout): void {
  const from = code.at
  const index = code.unsigned()
  if (index >= refuel) code.replace(from, leb128(index + 1))
}

function shiftElements(section: Cursor, layout: Layout): void {
  assert(section.byte() === 0 && section.byte() === OP.i32Const, "an element segment has a constant offset in table 0")
  section.unsigned()
  section.byte()
  for (let left = section.unsigned(); left > 0; left--) shiftFunction(section, layout)
}

/** The instructions that take fuel. Both leave the operand stack as it was. */
interface Charges {
  readonly step: readonly number[]
  /** Expects a length in bytes on top of the stack. */
  readonly bulk: readonly number[]
}

function meterFunctions(section: Cursor, layout: Layout): void {
  const fuel = leb128(layout.fuel)
  const length = leb128(layout.fuel + 1)
  const charge = (amount: readonly number[]): number[] => [
    OP.globalGet,
    ...fuel,
    ...amount,
    OP.i32Sub,
    OP.globalSet,
    ...fuel,
    OP.globalGet,
    ...fuel,
    OP.i32Const,
    0,
    OP.i32LtS,
    OP.if,
    TYPE.none,
    OP.call,
    ...leb128(layout.refuel),
    OP.globalSet,
    ...fuel,
    OP.end,
  ]
  const units = [OP.globalGet, ...length, OP.i32Const, LOG2_BYTES_PER_UNIT, OP.i32ShrU]
  const charges: Charges = {
    step: charge([OP.i32Const, 1]),
    bulk: [OP.globalSet, ...length, ...charge(units), OP.globalGet, ...length],
  }
  for (let left = section.unsigned(); left > 0; left--) {
    const from = section.at
    const body = new Cursor(section.take(section.unsigned()))
    for (let groups = body.unsigned(); groups > 0; groups--) body.skipNumbers(2)
    body.replace(body.at, charges.step)
    while (!body.isAtEnd) meterInstruction(body, layout, charges)
    section.replace(from, sized(body.finish()))
  }
}

function meterInstruction(body: Cursor, layout: Layout, charges: Charges): void {
  const opcode = body.byte()
  const immediates = IMMEDIATES[opcode] as number
  if (immediates >= 0) return body.skipNumbers(immediates)
  switch (opcode) {
    case OP.loop:
      body.skipNumbers(1)
      return body.replace(body.at, charges.step)
    case OP.call:
      return shiftFunction(body, layout)
    case OP.brTable:
      return body.skipNumbers(body.unsigned() + 1)
    case OP.f32Const:
    case OP.f64Const:
      body.at += opcode === OP.f32Const ? 4 : 8
      return
  }
  assert(opcode === OP.prefixed, `the meter knows opcode ${opcode}`)
  const from = body.at - 1
  const operation = body.unsigned()
  if (operation <= PREFIXED.lastTruncation) return
  assert(operation === PREFIXED.memoryCopy || operation === PREFIXED.memoryFill, `the meter knows 0xfc ${operation}`)
  body.replace(from, [...charges.bulk, OP.prefixed, operation])
  body.skipNumbers(operation === PREFIXED.memoryCopy ? 2 : 1)
}

/** Reads bytes from front to back, and builds a copy of them in which some ranges are replaced. */
class Cursor {
  at: number
  readonly #input: Uint8Array
  #output: Uint8Array = new Uint8Array(0)
  #size = 0
  /** The input before this offset is in the output, or was replaced. */
  #copied = 0

  constructor(input: Uint8Array, at = 0) {
    this.#input = input
    this.at = at
  }

  get isAtEnd(): boolean {
    return this.at >= this.#input.length
  }

  byte(): number {
    return this.#input[this.at++] as number
  }

  unsigned(): number {
    let value = 0
    for (let shift = 0; ; shift += 7) {
      const byte = this.byte()
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
  }

  skipNumbers(count: number): void {
    for (let left = count; left > 0;) if (this.byte() < 0x80) left--
  }

  take(size: number): Uint8Array {
    this.at += size
    return this.#input.subarray(this.at - size, this.at)
  }

  /** Replaces the input between `from` and the current position. */
  replace(from: number, bytes: ArrayLike<number>): void {
    const kept = from - this.#copied
    const size = this.#size + kept + bytes.length
    if (size > this.#output.length) {
      const larger = Buffer.allocUnsafe(Math.max(size, this.#input.length) * 2)
      larger.set(this.#output)
      this.#output = larger
    }
    this.#output.set(this.#input.subarray(this.#copied, from), this.#size)
    this.#output.set(bytes, this.#size + kept)
    this.#size = size
    this.#copied = this.at
  }

  /** The output, with the rest of the input and then `appended`. */
  finish(appended: readonly number[] = []): Uint8Array {
    this.at = this.#input.length
    this.replace(this.at, appended)
    return this.#output.subarray(0, this.#size)
  }
}

function leb128(value: number): number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...leb128(value >>> 7)]
}

function sized(bytes: Uint8Array): Buffer {
  return Buffer.concat([Uint8Array.from(leb128(bytes.length)), bytes])
}
