// The last part of the runtime library for Java UDFs, as JavaScript source for the sandbox: the classes that represent
// CQL types, and the conversions between Java objects and wire values, the JSON-compatible form in which values cross
// the sandbox boundary (../scripts/wire.ts). A shape describes a CQL type as [type name, nested shapes...]; see
// shapes.ts. runtime.ts joins all parts into one scope, and translated code calls the helpers on `J`.
//
// A UDT or tuple value stores its fields as wire values. A getter decodes a new object on each call and a setter
// encodes its argument immediately, so changing a list afterwards does not change the UDT or tuple.
export const CASSANDRA_RUNTIME = String.raw`
const two = (value) => String(value).padStart(2, "0")
const DAYS = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"]
const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]
class JavaDate {
  constructor(t) { this.t = t }
  getTime() { return this.t }
  setTime(t) { this.t = t }
  part(name) { return new Date(Number(this.t))["getUTC" + name]() }
  compareTo(other) { return this.t < other.t ? -1 : this.t > other.t ? 1 : 0 }
  equals(other) { return other instanceof JavaDate && other.t === this.t }
  hashCode() { return J.longHash(this.t) }
  toString() { return DAYS[this.part("Day")] + " " + MONTHS[this.part("Month")] + " " + two(this.part("Date")) + " " + [this.part("Hours"), this.part("Minutes"), this.part("Seconds")].map(two).join(":") + " UTC " + this.part("FullYear") }
}
class LocalDate {
  constructor(days) { this.days = days }
  date() { return new Date(this.days * 86400000) }
  getYear() { return this.date().getUTCFullYear() }
  getMonth() { return this.date().getUTCMonth() + 1 }
  getDay() { return this.date().getUTCDate() }
  add(field, amount) {
    const date = this.date(), day = date.getUTCDate()
    if (field === 5 || field === 6 || field === 7) return new LocalDate(this.days + amount)
    if (field === 3 || field === 4) return new LocalDate(this.days + 7 * amount)
    if (field !== 1 && field !== 2) illegal(null)
    date.setUTCDate(1)
    if (field === 1) date.setUTCFullYear(date.getUTCFullYear() + amount); else date.setUTCMonth(date.getUTCMonth() + amount)
    const month = date.getUTCMonth()
    date.setUTCDate(day)
    if (date.getUTCMonth() !== month) date.setUTCDate(0)
    return new LocalDate(Math.floor(date / 86400000))
  }
  equals(other) { return other instanceof LocalDate && other.days === this.days }
  hashCode() { return this.days }
  toString() { return this.getYear() + "-" + two(this.getMonth()) + "-" + two(this.getDay()) }
}
const UNITS = [["h", 3600000000000n], ["m", 60000000000n], ["s", 1000000000n], ["ms", 1000000n], ["us", 1000n], ["ns", 1n]]
class Duration {
  constructor(months, days, nanoseconds) {
    const parts = [BigInt(months), BigInt(days), nanoseconds]
    if (parts.some((part) => part < 0n) && parts.some((part) => part > 0n)) illegal("All values must be either negative or positive, got " + months + " months, " + days + " days, " + nanoseconds + " nanoseconds")
    Object.assign(this, { months, days, nanoseconds })
  }
  equals(other) { return other instanceof Duration && other.toString() === this.toString() }
  hashCode() { return Math.imul(31, Math.imul(31, 31 + this.days) + this.months) + J.longHash(this.nanoseconds) | 0 }
  toString() {
    const months = Math.abs(this.months), days = Math.abs(this.days)
    let left = size(this.nanoseconds), text = this.months < 0 || this.days < 0 || this.nanoseconds < 0n ? "-" : ""
    if (months >= 12) text += Math.floor(months / 12) + "y"
    if (months % 12 > 0) text += months % 12 + "mo"
    if (days > 0) text += days + "d"
    for (const [unit, worth] of UNITS) { if (left >= worth) text += left / worth + unit; left %= worth }
    return text
  }
}
J.durationOf = (text) => {
  const parts = /^(-?)(?=\d)(?:(\d+)y)?(?:(\d+)mo)?(?:(\d+)w)?(?:(\d+)d)?(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s)?(?:(\d+)ms)?(?:(\d+)[u\u00b5]s)?(?:(\d+)ns)?$/i.exec(text)
  if (parts === null) illegal("Unable to convert '" + text + "' to a duration")
  const sign = parts[1] === "-" ? -1 : 1, at = (index) => Number(parts[index] ?? 0)
  return new Duration(sign * (at(2) * 12 + at(3)), sign * (at(4) * 7 + at(5)), BigInt(sign) * UNITS.reduce((sum, [, worth], index) => sum + BigInt(parts[6 + index] ?? 0) * worth, 0n))
}
class Uuid {
  constructor(text) { this.text = text; const digits = BigInt("0x" + text.replaceAll("-", "")); this.high = long(digits >> 64n); this.low = long(digits) }
  version() { return Number(this.high >> 12n & 15n) }
  variant() { const top = Number(this.low >> 61n & 7n); return top < 4 ? 0 : top < 6 ? 2 : top }
  timestamp() { if (this.version() !== 1) fail("java.lang.UnsupportedOperationException", "Not a time-based UUID"); return (this.high & 0xfffn) << 48n | (this.high >> 16n & 0xffffn) << 32n | unsigned(64, this.high) >> 32n }
  compareTo(other) { return this.high < other.high ? -1 : this.high > other.high ? 1 : this.low < other.low ? -1 : this.low > other.low ? 1 : 0 }
  equals(other) { return other instanceof Uuid && other.text === this.text }
  hashCode() { return J.longHash(this.high ^ this.low) }
  toString() { return this.text }
}
const uuidText = (digits) => { const text = unsigned(128, digits).toString(16).padStart(32, "0"); return [text.slice(0, 8), text.slice(8, 12), text.slice(12, 16), text.slice(16, 20), text.slice(20)].join("-") }
J.uuid = (high, low) => new Uuid(uuidText(high << 64n | unsigned(64, low)))
J.uuidOf = (text) => {
  const parts = text.split("-")
  if (parts.length !== 5 || parts.some((part) => !/^[0-9a-fA-F]+$/.test(part))) illegal("Invalid UUID string: " + text)
  return new Uuid(uuidText(parts.reduce((all, part, index) => { const bits = BigInt([32, 16, 16, 16, 48][index]); return all << bits | unsigned(Number(bits), BigInt("0x" + part)) }, 0n)))
}
const addressBytes = (text) => {
  if (!text.includes(":")) return text.split(".").map(Number)
  const plain = text.replace(/(\d+)\.(\d+)\.(\d+)\.(\d+)$/, (_, a, b, c, d) => (a * 256 + Number(b)).toString(16) + ":" + (c * 256 + Number(d)).toString(16))
  const [before, after] = plain.split("::").map((part) => part === "" ? [] : part.split(":"))
  const words = after === undefined ? before : [...before, ...Array.from({ length: 8 - before.length - after.length }, () => "0"), ...after]
  return words.flatMap((word) => { const value = parseInt(word, 16); return [value >> 8, value & 255] })
}
class Address {
  constructor(text) { this.bytes = addressBytes(text); this.javaName = this.bytes.length === 4 ? "java.net.Inet4Address" : "java.net.Inet6Address" }
  getHostAddress() { return this.bytes.length === 4 ? this.bytes.join(".") : Array.from({ length: 8 }, (_, at) => (this.bytes[2 * at] * 256 + this.bytes[2 * at + 1]).toString(16)).join(":") }
  getAddress() { return Int8Array.from(this.bytes) }
  isLoopbackAddress() { return this.bytes.length === 4 ? this.bytes[0] === 127 : this.getHostAddress() === "0:0:0:0:0:0:0:1" }
  isAnyLocalAddress() { return this.bytes.every((byte) => byte === 0) }
  isMulticastAddress() { return this.bytes.length === 4 ? this.bytes[0] >> 4 === 14 : this.bytes[0] === 255 }
  isSiteLocalAddress() { const [a, b] = this.bytes; return this.bytes.length === 4 ? a === 10 || (a === 172 && b >> 4 === 1) || (a === 192 && b === 168) : a === 254 && (b & 192) === 192 }
  equals(other) { return other instanceof Address && other.getHostAddress() === this.getHostAddress() }
  hashCode() { let hash = 0; for (let at = 0; at < this.bytes.length; at += 4) hash = (hash + this.bytes.slice(at, at + 4).reduce((part, byte) => (part << 8) + (byte << 24 >> 24), 0)) | 0; return hash }
  toString() { return "/" + this.getHostAddress() }
}
named("java.util.Date", JavaDate); named("org.apache.cassandra.cql3.functions.types.LocalDate", LocalDate); named("org.apache.cassandra.cql3.functions.types.Duration", Duration); named("java.util.UUID", Uuid)

const WIDTHS = { Int8: 1, Int16: 2, Uint16: 2, Int32: 4, BigInt64: 8, Float32: 4, Float64: 8 }
class ByteBuffer {
  constructor(bytes, from = 0, to = bytes.length) { this.b = bytes; this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length); this.position = from; this.limit = to }
  take(width, name) { const at = this.position; if (at + width > this.limit) fail(name, null); this.position += width; return at }
  checked(at, width) { return at >= 0 && at + width <= this.limit ? at : fail("java.lang.IndexOutOfBoundsException", null) }
  read(kind, at) { return this.view["get" + kind](at === undefined ? this.take(WIDTHS[kind], "java.nio.BufferUnderflowException") : this.checked(at, WIDTHS[kind])) }
  write(kind, value, at) { this.view["set" + kind](at === undefined ? this.take(WIDTHS[kind], "java.nio.BufferOverflowException") : this.checked(at, WIDTHS[kind]), value); return this }
  move(position, limit = this.limit) { if (limit < 0 || limit > this.b.length || position < 0 || position > limit) illegal(position > limit ? "newPosition > limit: (" + position + " > " + limit + ")" : null); this.position = Math.min(position, limit); this.limit = limit; return this }
  readAll(into, from = 0, length = into.length) { const at = this.take(length, "java.nio.BufferUnderflowException"); for (let index = 0; index < length; index++) into[from + index] = this.b[at + index]; return this }
  writeAll(from, at = 0, length = from.length) { const to = this.take(length, "java.nio.BufferOverflowException"); for (let index = 0; index < length; index++) this.b[to + index] = from[at + index]; return this }
  rest() { return this.b.subarray(this.position, this.limit) }
  pass() { const rest = this.rest(); this.position = this.limit; return rest }
  equals(other) { return other instanceof ByteBuffer && this.compareTo(other) === 0 }
  compareTo(other) { const a = this.rest(), b = other.rest(); for (let at = 0; at < a.length && at < b.length; at++) if (a[at] !== b[at]) return (a[at] << 24 >> 24) - (b[at] << 24 >> 24); return a.length - b.length }
  hashCode() { let hash = 1; for (let at = this.limit - 1; at >= this.position; at--) hash = (Math.imul(31, hash) + this.view.getInt8(at)) | 0; return hash }
  toString() { return "java.nio.HeapByteBuffer[pos=" + this.position + " lim=" + this.limit + " cap=" + this.b.length + "]" }
}
named("java.nio.ByteBuffer", ByteBuffer)
Object.assign(J, { JavaDate, LocalDate, Duration, ByteBuffer })
J.wrapped = (bytes, from = 0, length = bytes.length) => new ByteBuffer(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length), from, from + length)
J.buffer = (capacity) => capacity < 0 ? illegal("capacity < 0: (" + capacity + " < 0)") : new ByteBuffer(new Uint8Array(capacity))
J.putAt = (buffer, kind, at, value) => buffer.write(kind, value, at)
J.remaining = (buffer) => buffer.limit - buffer.position
J.limit = (buffer, limit) => buffer.move(Math.min(buffer.position, limit), limit)
J.flip = (buffer) => buffer.move(0, buffer.position)
J.clear = (buffer) => buffer.move(0, buffer.b.length)
J.duplicate = (buffer) => new ByteBuffer(buffer.b, buffer.position, buffer.limit)
/** Views the same bytes as a Java byte[], which is signed. */
J.signed = (bytes) => new Int8Array(bytes.buffer, bytes.byteOffset, bytes.length)
J.value = (box, none) => box === null ? none : typeof box === "object" ? box.v : box

const { parse, stringify } = JSON
const bytesOf = (wire) => Uint8Array.from(wire, (character) => character.charCodeAt(0))
const wireOf = (bytes) => { let wire = ""; for (const byte of bytes) wire += String.fromCharCode(byte); return wire }
const numberOf = (wire) => typeof wire === "string" ? Number(wire) : wire
const wireOfNumber = (value) => Number.isFinite(value) && !Object.is(value, -0) ? value : value === 0 ? "-0" : String(value)
const whole64 = { read: () => (wire) => J.box.long(BigInt(wire)), write: () => (value) => value.v.toString() }
const text = { read: () => (wire) => wire, write: () => (value) => value }
const small = (name) => ({ read: () => J.box[name], write: () => (value) => value.v })
const floating = (name) => ({ read: () => (wire) => J.box[name](numberOf(wire)), write: () => (value) => wireOfNumber(value.v) })
const uuid = { read: () => (wire) => new Uuid(wire), write: () => (value) => value.text }
const element = (value) => J.some(value, "Collection elements cannot be null")
const several = (make) => ({ read: ([, of]) => { const read = reader(of); return (wire) => make(wire.map(read)) }, write: ([, of]) => { const write = writer(of); return (values) => elementsOf(values).map((value) => write(element(value))) } })

/** By CQL type: read decodes a non-null wire value to a Java object, and write encodes a Java object. */
const CODECS = {
  boolean: text, text, varchar: text, tinyint: small("byte"), smallint: small("short"), int: small("int"), float: floating("float"), double: floating("double"),
  bigint: whole64, counter: whole64, time: whole64, uuid, timeuuid: uuid,
  ascii: { read: text.read, write: () => (value) => /^[\x00-\x7f]*$/.test(value) ? value : fail("org.apache.cassandra.cql3.functions.types.exceptions.InvalidTypeException", value + " is not a valid ASCII String") },
  varint: { read: () => (wire) => new BigInteger(BigInt(wire)), write: () => (value) => value.v.toString() },
  decimal: { read: () => ([unscaled, scale]) => new BigDecimal(BigInt(unscaled), scale), write: () => (value) => [value.u.toString(), value.s] },
  blob: { read: () => (wire) => new ByteBuffer(bytesOf(wire)), write: () => (value) => wireOf(value.rest()) },
  date: { read: () => (wire) => new LocalDate(wire), write: () => (value) => value.days },
  timestamp: { read: () => (wire) => new JavaDate(BigInt(wire)), write: () => (value) => value.t.toString() },
  duration: { read: () => ([months, days, nanoseconds]) => new Duration(months, days, BigInt(nanoseconds)), write: () => (value) => [value.months, value.days, value.nanoseconds.toString()] },
  inet: { read: () => (wire) => new Address(wire), write: () => (value) => value.getHostAddress() },
  list: several((values) => new List(values)),
  set: several((values) => { const set = J.newSet("LinkedHashMap"); for (const value of values) set.add(value); return set }),
  vector: { read: (shape) => { const read = several((values) => new List(values, "none")).read(shape); return read }, write: ([, of, length]) => { const write = writer(of); return (values) => { const all = elementsOf(values); return Array.from({ length }, (_, at) => write(element(at < all.length ? all[at] : noElement()))) } } },
  map: {
    read: ([, key, value]) => { const k = reader(key), v = reader(value); return (wire) => { const map = new LinkedHashMap(); for (const entry of wire) map.put(k(entry[0]), v(entry[1])); return map } },
    write: ([, key, value]) => { const k = writer(key), v = writer(value); return (map) => map.entries().map((entry) => [k(J.some(entry.key, "Map keys cannot be null")), v(J.some(entry.value, "Map values cannot be null"))]) },
  },
  tuple: { read: (shape) => (wire) => new Row(shape, wire), write: (shape) => (value) => shape.slice(1).map((_, at) => value.wires[at] ?? null) },
  udt: { read: (shape) => (wire) => new Row(shape, wire), write: () => (value) => value.wires },
}
const reader = (shape) => { const read = CODECS[shape[0]].read(shape); return (wire) => wire === null || wire === undefined ? null : read(wire) }
const writer = (shape) => { const write = CODECS[shape[0]].write(shape); return (value) => value === null ? null : write(value) }

const CLASSES = { Bool: ["java.lang.Boolean", "boolean"], Byte: ["java.lang.Byte", "tinyint"], Short: ["java.lang.Short", "smallint"], Int: ["java.lang.Integer", "int"], Long: ["java.lang.Long", "bigint", "counter"],
  Time: ["java.lang.Long", "time"], Float: ["java.lang.Float", "float"], Double: ["java.lang.Double", "double"], String: ["java.lang.String", "text", "ascii"], Timestamp: ["java.util.Date", "timestamp"],
  Date: ["org.apache.cassandra.cql3.functions.types.LocalDate", "date"], Bytes: ["java.nio.ByteBuffer", "blob"], Varint: ["java.math.BigInteger", "varint"], Decimal: ["java.math.BigDecimal", "decimal"],
  UUID: ["java.util.UUID", "uuid", "timeuuid"], Inet: ["java.net.InetAddress", "inet"], Duration: ["org.apache.cassandra.cql3.functions.types.Duration", "duration"], List: ["java.util.List", "list", "vector"], Set: ["java.util.Set", "set"], Map: ["java.util.Map", "map"],
  TupleValue: ["org.apache.cassandra.cql3.functions.types.TupleValue", "tuple"], UDTValue: ["org.apache.cassandra.cql3.functions.types.UDTValue", "udt"] }
const typeText = ([name, ...of]) => name === "tuple" ? "frozen<tuple<" + of.map(typeText).join(", ") + ">>" : name === "udt" ? "frozen<" + of[0] + ">" : name === "vector" ? "vector<" + typeText(of[0]) + ", " + of[1] + ">" : of.length === 0 ? name : name + "<" + of.map(typeText).join(", ") + ">"
const noCodec = (shape, name) => fail("org.apache.cassandra.cql3.functions.types.exceptions.CodecNotFoundException", "Codec not found for requested operation: [" + typeText(shape) + " <-> " + name + "]")

/** A UDTValue or a TupleValue. The shape of a UDT includes its field names. */
class Row {
  constructor(shape, wires = []) { this.shape = shape; this.isUdt = shape[0] === "udt"; this.types = this.isUdt ? shape.slice(2).map((field) => field[1]) : shape.slice(1); this.wires = this.types.map((_, at) => wires[at] ?? null); this.javaName = CLASSES[this.isUdt ? "UDTValue" : "TupleValue"][0] }
  at(key) {
    if (typeof key === "number") return checked(this.types, key)
    const name = /^".*"$/.test(key) ? key.slice(1, -1) : key.toLowerCase()
    const found = this.shape.findIndex((field, index) => index > 1 && (/^".*"$/.test(key) ? field[0] === name : field[0].toLowerCase() === name))
    return found < 0 ? illegal(key + " is not a field defined in this UDT") : found - 2
  }
  isNull(key) { return this.wires[this.at(key)] === null }
  /** Returns a field's index, after checking its type against the named accessor and any given element classes. */
  typed(key, name, ...classes) {
    const at = this.at(key), type = this.types[at]
    if (!CLASSES[name].includes(type[0], 1)) noCodec(type, CLASSES[name][0])
    classes.forEach((one, index) => { if (!isOf(type[1 + index], one)) noCodec(type[1 + index], one) })
    return at
  }
  get(key, name, none = null, ...classes) { const at = this.typed(key, name, ...classes), wire = this.wires[at]; return wire === null ? none : reader(this.types[at])(wire) }
  value(key, one) { const at = this.at(key); if (one !== undefined && !isOf(this.types[at], one)) noCodec(this.types[at], one); const wire = this.wires[at]; return wire === null ? emptyOf(this.types[at]) : reader(this.types[at])(wire) }
  set(key, name, value, ...classes) { const at = this.typed(key, name, ...classes); this.wires[at] = writer(this.types[at])(value); return this }
  setValue(key, value, one) {
    const at = this.at(key)
    if (!isOf(this.types[at], one)) noCodec(this.types[at], one)
    this.wires[at] = writer(this.types[at])(value)
    return this
  }
  getType() { return new RowType(this.shape) }
  setToNull(key) { this.wires[this.at(key)] = null; return this }
  equals(other) { return other instanceof Row && other.isUdt === this.isUdt && stringify([other.shape, other.wires]) === stringify([this.shape, this.wires]) }
  hashCode() { return this.types.reduce((hash, type, at) => (hash + (this.wires[at] === null ? 1 : J.hash(reader(type)(this.wires[at])))) | 0, 31) }
  toString() { const parts = this.types.map((type, at) => (this.isUdt ? this.shape[at + 2][0] + ":" : "") + literal(type, this.wires[at])).join(","); return this.isUdt ? "{" + parts + "}" : "(" + parts + ")" }
}
class RowType {
  constructor(shape) {
    this.shape = shape
    this.javaName = "org.apache.cassandra.cql3.functions.types." + (shape[0] === "udt" ? "UserType" : "TupleType")
  }
  newValue() { return new Row(this.shape) }
  getKeyspace() { return this.shape[1].split(".")[0] }
  getTypeName() { return this.shape[1].slice(this.getKeyspace().length + 1) }
  equals(other) { return other instanceof RowType && stringify(other.shape) === stringify(this.shape) }
  hashCode() { return 1 }
  toString() { return typeText(this.shape) }
}
const isOf = (type, one) => Object.values(CLASSES).some(([name, ...types]) => name === one && types.includes(type[0]))
const emptyOf = ([name]) => name === "list" ? new List() : name === "set" ? J.newSet("LinkedHashMap") : name === "map" ? new LinkedHashMap() : null
const literal = (type, wire) => {
  const [name, of, value] = type
  if (wire === null) return { list: "[]", set: "{}", map: "{}" }[name] ?? "NULL"
  if (name === "list" || name === "vector") return "[" + wire.map((one) => literal(of, one)).join(",") + "]"
  if (name === "set") return "{" + wire.map((one) => literal(of, one)).join(",") + "}"
  if (name === "map") return "{" + wire.map((entry) => literal(of, entry[0]) + ":" + literal(value, entry[1])).join(",") + "}"
  if (name === "blob") return "0x" + Array.from(bytesOf(wire), (byte) => byte.toString(16).padStart(2, "0")).join("")
  if (name === "text" || name === "ascii") return "'" + wire.replaceAll("'", "''") + "'"
  if (name === "timestamp") return wire
  if (name === "time") { const at = BigInt(wire), part = (worth, most) => two(at / worth % most); return "'" + part(3600000000000n, 24n) + ":" + part(60000000000n, 60n) + ":" + part(1000000000n, 60n) + "." + String(at % 1000000000n).padStart(9, "0") + "'" }
  const found = J.text(reader(type)(wire))
  return name === "date" ? "'" + found + "'" : name === "inet" ? "'" + found.slice(1) + "'" : found
}

/** Parses a CQL type name into a shape. */
const shapeOfText = (written, userTypes) => {
  const tokens = written.match(/"[^"]*"|\w+|\S/g) ?? []
  const refuse = () => illegal("Invalid type " + written)
  const take = (token) => tokens[0] === token && tokens.shift() === token
  const expect = (token) => take(token) || refuse()
  const word = () => { const token = tokens.shift() ?? refuse(); return token[0] === '"' ? token.slice(1, -1) : token.toLowerCase() }
  const partCounts = new Map([["frozen", 1], ["list", 1], ["set", 1], ["vector", 1], ["map", 2], ["tuple", null]])
  const type = () => {
    const first = word(), name = take(".") ? word() : first
    if (Object.hasOwn(userTypes, name)) return userTypes[name]
    if (!partCounts.has(name)) return name !== "udt" && Object.hasOwn(CODECS, name) ? [name === "varchar" ? "text" : name] : refuse()
    expect("<")
    const parts = [type()]
    while (parts.length !== partCounts.get(name) && take(",")) parts.push(type())
    if (parts.length < partCounts.get(name)) refuse()
    if (name === "vector" && expect(",")) parts.push(Number(word()) || refuse())
    expect(">")
    return name === "frozen" ? parts[0] : [name, ...parts]
  }
  const shape = type()
  return tokens.length === 0 ? shape : refuse()
}

/** The udfContext of a body. It creates UDT and tuple values of the types of the function or its keyspace. */
class Context {
  constructor(names, types, returned, userTypes) { Object.assign(this, { names, types, returned, userTypes }) }
  argument(key) { if (typeof key === "string") { const at = this.names.indexOf(key); return at < 0 ? illegal("Function does not declare an argument named '" + key + "'") : this.types[at] } return key >= 0 && key < this.types.length ? this.types[key] : illegal("Function does not declare an argument with index " + key) }
  made(type, kind) { return type[0] === kind ? new Row(type) : fail("java.lang.IllegalStateException", "Function argument is not a " + (kind === "udt" ? "UDT" : "tuple type") + " but a " + (type[0] === "text" ? "varchar" : type[0])) }
  newArgument(key, kind) { return this.made(this.argument(key), kind) }
  newReturn(kind) { return this.made(this.returned, kind) }
  newTuple(written) { return this.made(shapeOfText(J.some(written, null), this.userTypes), "tuple") }
  newUser(name) { const type = this.userTypes[name]; return !Object.hasOwn(this.userTypes, name) ? illegal("No UDT named " + name + " in this function's keyspace") : new Row(type) }
}

/** Wraps a body in a function that takes and returns wire values. A Java exception is rethrown as a string. */
J.make = (described, body) => {
  const { names, types, primitives, returned, isEncoded, userTypes } = parse(described)
  const readers = types.map((type, at) => type[0] === "timeuuid" ? (wire) => wire === null ? null : new ByteBuffer(Uint8Array.from({ length: 16 }, (_, byte) => parseInt(wire.replaceAll("-", "").slice(2 * byte, 2 * byte + 2), 16))) : reader(type))
  const isPlain = types.map((type) => ["boolean", "tinyint", "smallint", "int", "float", "double"].includes(type[0]))
  const isPrimitive = ["boolean", "tinyint", "smallint", "int", "bigint", "counter", "time", "float", "double"].includes(returned[0])
  const write = returned[0] === "timeuuid" ? (value) => value === null ? null : value.rest().length === 16 ? uuidText(BigInt("0x" + Array.from(value.rest(), (byte) => byte.toString(16).padStart(2, "0")).join(""))) : illegal("a timeuuid has 16 bytes") : writer(returned)
  const context = new Context(names, types, returned, userTypes)
  return (...wires) => {
    try {
      const given = wires.map((wire, at) => {
        if (wire === null || (isPlain[at] && primitives[at])) return wire
        const value = readers[at](isPlain[at] ? wire : parse(wire))
        return primitives[at] ? value.v : value
      })
      const result = body(J, context, ...given)
      const wire = isPrimitive && typeof result !== "object" ? (typeof result === "bigint" ? result.toString() : typeof result === "number" ? wireOfNumber(result) : result) : write(result)
      return wire !== null && isEncoded ? stringify(wire) : wire
    } catch (thrown) {
      throw thrown instanceof Thrown ? thrown.toString() : thrown
    }
  }
}
`
