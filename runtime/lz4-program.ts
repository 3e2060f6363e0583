// An LZ4 block compressor and decompressor in WebAssembly, written with wasm-assembler.ts. The format is that of the
// reference implementation (lz4_Block_format).
//
// A block is a series of sequences, each of which has:
// - A token: 4 bits of literal count and 4 bits of match length minus 4. A value of 15 means that further bytes follow
//   and are added to it, up to and including the first byte that is not 255.
// - The literals.
// - The match offset: a little-endian u16 distance back from the current position. The last sequence has literals only.
//
// A match may reach back into a dictionary: bytes that both sides know and treat as directly preceding the block.
//
// Both functions copy 16 bytes at a time and so may overrun by up to 15. The caller must therefore reserve `SLACK`
// bytes after both the source and the target. Lengths and offsets are checked against the real ends before any copy, so
// corrupt input is reported as DAMAGED and never causes a write outside [target, targetEnd + SLACK).
import {
  type Code,
  type Label,
  type Locals,
  type WasmFunction,
  above,
  add,
  and,
  atLeast,
  below,
  block,
  branch,
  branchIf,
  constant,
  copy16,
  copy8,
  different,
  equal,
  equalBytes8,
  fill,
  hashBytes,
  isZero,
  load16,
  load32,
  load8,
  loop,
  or,
  returned,
  shiftLeft,
  shiftRight,
  store16,
  store32,
  store8,
  subtract,
  wasmFunction,
  wasmModule,
  when,
} from "./wasm-assembler.ts"

/** The number of bytes after the source and after the target that may be read and overwritten. */
export const SLACK = 32
/**
 * The log2 of the size of the compressor's hash table, which maps a hash of a position's first bytes to that position.
 */
const TABLE_BITS = 12
/**
 * The number of bytes hashed per position. Shorter matches save little and hide longer ones. Compared with hashing four
 * bytes, rows of names and numbers come out 4 to 12% smaller and prose 8% larger. Blobs that repeat only isolated
 * four-byte words are not compressed (37% larger).
 */
const HASHED_BYTES = 6
export const TABLE_BYTES = 4 << TABLE_BITS
const DAMAGED = -1
/** The format's rules for the end of a block: the last 5 bytes are literals, no match begins in the last 12. */
const LAST_LITERALS = 5
const LAST_MATCH = 12
const MAX_OFFSET = 0xffff
const MIN_MATCH = 4
/** The match search increases its step size after every 2^SKIP_BITS failed attempts. */
const SKIP_BITS = 5

/**
 * Adds the continuation bytes of a length of 15 to the local `length`. Branches to `damaged` if the source ends first.
 */
function longLength({ get, set, increase }: Bound<"length" | "at" | "byte" | "sourceEnd">, damaged: Label): Code {
  return loop((again) => [
    branchIf(damaged, atLeast(get("at"), get("sourceEnd"))),
    set("byte", load8(get("at"))),
    increase("at", constant(1)),
    increase("length", get("byte")),
    branchIf(again, equal(get("byte"), constant(255))),
  ])
}

/** The methods of `Locals`, bound so that they can be destructured. */
interface Bound<Name extends string> {
  get(name: Name): Code
  set(name: Name, value: Code): Code
  increase(name: Name, by: Code): Code
}
function bound<Name extends string>(locals: Locals<Name>): Bound<Name> {
  return {
    get: (name) => locals.get(name),
    set: (name, value) => locals.set(name, value),
    increase: (name, by) => locals.increase(name, by),
  }
}

/**
 * Copies 16 bytes at a time from the local `from` to the local `to`, advancing both, until `to` is at or past `end`.
 */
function copyUntil<Name extends string>({ get, increase }: Bound<Name>, to: Name, from: Name, end: Name): Code {
  return loop((again) => [
    copy16(get(to), get(from)),
    increase(to, constant(16)),
    increase(from, constant(16)),
    branchIf(again, below(get(to), get(end))),
  ])
}

/**
 * `decompress(source, sourceEnd, dictionary, target, targetEnd)` returns the number of bytes written, or DAMAGED. The
 * dictionary must directly precede the target.
 */
const decompress: WasmFunction = wasmFunction(
  "decompress",
  ["at", "sourceEnd", "dictionary", "target", "targetEnd"],
  ["to", "token", "length", "byte", "from", "end", "offset"],
  (locals) => {
    const local = bound(locals)
    const { get, set, increase } = local
    return [
      block((damaged) => [
        set("to", get("target")),
        loop((nextSequence) => [
          branchIf(damaged, atLeast(get("at"), get("sourceEnd"))),
          set("token", load8(get("at"))),
          increase("at", constant(1)),
          set("length", shiftRight(get("token"), 4)),
          when(equal(get("length"), constant(15)), longLength(local, damaged)),
          branchIf(damaged, above(get("length"), subtract(get("sourceEnd"), get("at")))),
          branchIf(damaged, above(get("length"), subtract(get("targetEnd"), get("to")))),
          when(get("length"), [
            set("from", get("at")),
            set("end", add(get("to"), get("length"))),
            copyUntil(local, "to", "from", "end"),
            set("to", get("end")),
            increase("at", get("length")),
          ]),
          when(equal(get("at"), get("sourceEnd")), returned(subtract(get("to"), get("target")))),
          branchIf(damaged, below(subtract(get("sourceEnd"), get("at")), constant(2))),
          set("offset", load16(get("at"))),
          increase("at", constant(2)),
          branchIf(damaged, isZero(get("offset"))),
          branchIf(damaged, above(get("offset"), subtract(get("to"), get("dictionary")))),
          set("length", and(get("token"), constant(15))),
          when(equal(get("length"), constant(15)), longLength(local, damaged)),
          increase("length", constant(MIN_MATCH)),
          branchIf(damaged, above(get("length"), subtract(get("targetEnd"), get("to")))),
          set("from", subtract(get("to"), get("offset"))),
          set("end", add(get("to"), get("length"))),
          copyMatch(local),
          set("to", get("end")),
          branch(nextSequence),
        ]),
      ]),
      constant(DAMAGED),
    ]
  },
)

/** Copies a match. A match may overlap its own output, so each step copies at most `offset` bytes. */
function copyMatch(local: Bound<"to" | "from" | "end" | "offset">): Code {
  const { get, increase } = local
  const bytes = (size: number, copy: Code): Code =>
    loop((again) => [
      copy,
      increase("to", constant(size)),
      increase("from", constant(size)),
      branchIf(again, below(get("to"), get("end"))),
    ])
  return when(
    atLeast(get("offset"), constant(16)),
    copyUntil(local, "to", "from", "end"),
    when(
      atLeast(get("offset"), constant(8)),
      bytes(8, copy8(get("to"), get("from"))),
      bytes(1, store8(get("to"), load8(get("from")))),
    ),
  )
}

type Compressing = Bound<
  | "source"
  | "start"
  | "sourceEnd"
  | "target"
  | "last"
  | "at"
  | "to"
  | "anchor"
  | "match"
  | "slot"
  | "length"
  | "token"
  | "from"
  | "end"
  | "tries"
>

/** The address of the hash table slot for the bytes at `place`. The table starts at address 0. */
const slotOf = (place: Code): Code => shiftLeft(hashBytes(place, HASHED_BYTES, TABLE_BITS), 2)

/**
 * Advances `at` to a position whose first four bytes occurred earlier, and sets `match` to that occurrence. Branches to
 * `none` once `at` is past `last`. The loop runs for every incompressible byte, so it compares the bytes first and
 * checks the other conditions only if they are equal.
 */
function findMatch({ get, set, increase }: Compressing, none: Label): Code {
  return [
    set("tries", constant(1 << SKIP_BITS)),
    block((found) =>
      loop((again) => [
        branchIf(none, above(get("at"), get("last"))),
        set("slot", slotOf(get("at"))),
        set("match", load32(get("slot"))),
        store32(get("slot"), get("at")),
        when(
          equal(load32(get("match")), load32(get("at"))),
          // An empty slot holds 0, which is below `source`.
          when(
            atLeast(get("match"), get("source")),
            branchIf(found, below(subtract(get("at"), get("match")), constant(MAX_OFFSET + 1))),
          ),
        ),
        increase("at", shiftRight(get("tries"), SKIP_BITS)),
        increase("tries", constant(1)),
        branch(again),
      ]),
    ),
  ]
}

/** Writes the continuation bytes of a length of 15 or more. The local `length` holds the excess over 15. */
function writeLength({ get, set, increase }: Compressing): Code {
  return [
    loop((again) =>
      when(atLeast(get("length"), constant(255)), [
        store8(get("to"), constant(255)),
        increase("to", constant(1)),
        set("length", subtract(get("length"), constant(255))),
        branch(again),
      ]),
    ),
    store8(get("to"), get("length")),
    increase("to", constant(1)),
  ]
}

/** Writes the token, with its literal count only, and the literals [anchor, at). */
function writeLiterals(local: Compressing): Code {
  const { get, set, increase } = local
  return [
    set("token", get("to")),
    increase("to", constant(1)),
    set("length", subtract(get("at"), get("anchor"))),
    when(below(get("length"), constant(15)), store8(get("token"), shiftLeft(get("length"), 4)), [
      store8(get("token"), constant(0xf0)),
      set("length", subtract(get("length"), constant(15))),
      writeLength(local),
    ]),
    set("from", get("anchor")),
    set("end", add(get("to"), subtract(get("at"), get("anchor")))),
    when(below(get("to"), get("end")), copyUntil(local, "to", "from", "end")),
    set("to", get("end")),
  ]
}

/** Extends the match at `at` forwards, writes its offset and length, and moves `at` and `anchor` past it. */
function writeMatch(local: Compressing): Code {
  const { get, set, increase } = local
  return [
    store16(get("to"), subtract(get("at"), get("match"))),
    increase("to", constant(2)),
    set("from", add(get("at"), constant(MIN_MATCH))),
    increase("match", constant(MIN_MATCH)),
    set("end", subtract(get("sourceEnd"), constant(LAST_LITERALS))),
    // Comparing eight bytes at a time may overshoot `end`, so the result is clamped below.
    block((done) =>
      loop((again) => [
        branchIf(done, atLeast(get("from"), get("end"))),
        set("length", equalBytes8(get("from"), get("match"))),
        increase("from", get("length")),
        increase("match", get("length")),
        branchIf(again, equal(get("length"), constant(8))),
      ]),
    ),
    when(above(get("from"), get("end")), set("from", get("end"))),
    set("length", subtract(subtract(get("from"), get("at")), constant(MIN_MATCH))),
    when(below(get("length"), constant(15)), store8(get("token"), or(load8(get("token")), get("length"))), [
      store8(get("token"), or(load8(get("token")), constant(15))),
      set("length", subtract(get("length"), constant(15))),
      writeLength(local),
    ]),
    set("at", get("from")),
    set("anchor", get("from")),
  ]
}

/**
 * `prime(dictionary, end)` builds the initial hash table for `compress` from every second position of the dictionary.
 */
const prime: WasmFunction = wasmFunction("prime", ["source", "end"], ["from"], (locals) => {
  const { get, set, increase } = bound(locals)
  return [
    fill(constant(0), constant(0), constant(TABLE_BYTES)),
    set("from", get("source")),
    block((done) =>
      loop((again) => [
        branchIf(done, above(add(get("from"), constant(HASHED_BYTES)), get("end"))),
        store32(slotOf(get("from")), get("from")),
        increase("from", constant(2)),
        branch(again),
      ]),
    ),
    constant(0),
  ]
})

/**
 * `compress(dictionary, source, sourceEnd, target)` returns the number of bytes written. The dictionary must directly
 * precede the source. In the code below, the local `source` is the start of the dictionary and `start` is the start of
 * the input.
 *
 * REQUIRES: the hash table was initialized by `prime`, and the target has room for the worst case.
 */
const compress: WasmFunction = wasmFunction(
  "compress",
  ["source", "start", "sourceEnd", "target"],
  ["last", "at", "to", "anchor", "match", "slot", "length", "token", "from", "end", "tries"],
  (locals) => {
    const local: Compressing = bound(locals)
    const { get, set } = local
    return [
      set("last", subtract(get("sourceEnd"), constant(LAST_MATCH))),
      set("at", get("start")),
      set("anchor", get("start")),
      set("to", get("target")),
      block((finalLiterals) =>
        loop((again) => [
          findMatch(local, finalLiterals),
          // Extend the match backwards over literals that also match.
          block((done) =>
            loop((back) => [
              branchIf(done, or(equal(get("at"), get("anchor")), equal(get("match"), get("source")))),
              branchIf(
                done,
                different(load8(subtract(get("at"), constant(1))), load8(subtract(get("match"), constant(1)))),
              ),
              set("at", subtract(get("at"), constant(1))),
              set("match", subtract(get("match"), constant(1))),
              branch(back),
            ]),
          ),
          writeLiterals(local),
          writeMatch(local),
          branchIf(finalLiterals, above(get("at"), get("last"))),
          // Also add a position near the end of the match to the hash table.
          store32(slotOf(subtract(get("at"), constant(2))), subtract(get("at"), constant(2))),
          branch(again),
        ]),
      ),
      set("at", get("sourceEnd")),
      writeLiterals(local),
      returned(subtract(get("to"), get("target"))),
      constant(0),
    ]
  },
)

export function lz4Program(): Uint8Array {
  return wasmModule([decompress, prime, compress], 4)
}
