// Part of the runtime library for Java UDFs, as JavaScript source for the sandbox: lists, sets and maps. runtime.ts
// joins all parts into one scope, and translated code calls the helpers on `J`.
//
// The iteration order of a HashMap is visible in results, so this one reproduces Java's buckets: the same hashes, table
// sizes and order within a bucket. One difference remains: Java turns a bucket of eight or more entries into a tree,
// which may change their order.
export const COLLECTIONS_RUNTIME = String.raw`
const unsupported = () => fail("java.lang.UnsupportedOperationException", null)
const noElement = (message = null) => fail("java.util.NoSuchElementException", message)
const outOfBounds = (index, length) => fail("java.lang.IndexOutOfBoundsException", "Index " + index + " out of bounds for length " + length)
J.each = (values, use) => {
  if (Array.isArray(values)) { for (const value of values) use(value); return }
  for (const iterator = values.iterator(); iterator.hasNext();) use(iterator.next())
}
const elementsOf = (values) => { const all = []; J.each(values, (value) => all.push(value)); return all }

/** A fail-fast iterator by index: next() throws if the collection was modified by other means. */
class Iterator {
  constructor(of, at, step) { this.of = of; this.at = at; this.last = -1; this.changes = of.changes; this.step = step }
  hasNext() { return this.at < this.of.size() }
  hasPrevious() { return this.at > 0 }
  next() {
    if (this.of.changes !== this.changes) fail("java.util.ConcurrentModificationException", null)
    if (this.at >= this.of.size()) noElement()
    this.last = this.at++
    return this.step(this.last)
  }
  previous() { if (this.at <= 0) noElement(); this.last = --this.at; return this.step(this.last) }
  set(value) { if (this.last < 0) fail("java.lang.IllegalStateException", null); this.of.set(this.last, value) }
  add(value) { this.of.insert(this.at++, value); this.last = -1; this.changes = this.of.changes }
  remove() {
    if (this.last < 0) fail("java.lang.IllegalStateException", null)
    this.of.removeAt(this.last)
    this.at = this.last
    this.last = -1
    this.changes = this.of.changes
  }
}

class Collection {
  changes = 0
  isEmpty() { return this.size() === 0 }
  toString() { return "[" + elementsOf(this).map((value) => value === this ? "(this Collection)" : J.text(value)).join(", ") + "]" }
  toArray() { return elementsOf(this) }
  addAll(values) { let isChanged = false; for (const value of elementsOf(values)) isChanged = this.add(value) || isChanged; return isChanged }
  containsAll(values) { return elementsOf(values).every((value) => this.contains(value)) }
  keep(isKept) {
    let isChanged = false
    for (const iterator = this.iterator(); iterator.hasNext();) if (!isKept(iterator.next())) { iterator.remove(); isChanged = true }
    return isChanged
  }
  removeAll(values) { J.some(values, null); return this.keep((value) => !values.contains(value)) }
  retainAll(values) { J.some(values, null); return this.keep((value) => values.contains(value)) }
}

/** A list. access is "all" (modifiable), "set" (fixed size, as from Arrays.asList) or "none" (unmodifiable). */
class List extends Collection {
  constructor(values = [], access = "all") { super(); this.a = values; this.access = access }
  changing() { if (this.access !== "all") unsupported(); this.changes++ }
  at(index) { return index >= 0 && index < this.size() ? index : outOfBounds(index, this.size()) }
  gap(index) { return index >= 0 && index <= this.size() ? index : fail("java.lang.IndexOutOfBoundsException", "Index: " + index + ", Size: " + this.size()) }
  size() { return this.a.length }
  get(index) { return this.a[this.at(index)] }
  set(index, value) { if (this.access === "none") unsupported(); const before = this.a[this.at(index)]; this.a[index] = value; return before }
  add(value) { this.changing(); this.a.push(value); return true }
  insert(index, value) { this.changing(); this.a.splice(this.gap(index), 0, value) }
  insertAll(index, values) { for (const value of elementsOf(values)) this.insert(index++, value); return true }
  removeAt(index) { this.changing(); return this.a.splice(this.at(index), 1)[0] }
  remove(value) { const index = this.indexOf(value); if (index < 0) { if (this.access !== "all") unsupported(); return false } this.removeAt(index); return true }
  clear() { this.changing(); this.a.length = 0 }
  indexOf(value) { return this.a.findIndex((one) => J.equals(value, one)) }
  lastIndexOf(value) { return this.a.findLastIndex((one) => J.equals(value, one)) }
  contains(value) { return this.indexOf(value) >= 0 }
  subList(from, to) { if (from < 0) fail("java.lang.IndexOutOfBoundsException", "fromIndex = " + from); if (to > this.a.length) fail("java.lang.IndexOutOfBoundsException", "toIndex = " + to); if (from > to) illegal("fromIndex(" + from + ") > toIndex(" + to + ")"); return new SubList(this, from, to) }
  sort(order) { if (this.access === "none") unsupported(); this.a.sort(order === null ? J.compare : (a, b) => order.compare(a, b)); this.changes++ }
  iterator(at = 0) { return new Iterator(this, at, (index) => this.get(index)) }
  equals(other) { return other === this || (other instanceof List && other.a.length === this.a.length && this.a.every((value, index) => J.equals(value, other.get(index)))) }
  hashCode() { let hash = 1; for (const value of this.a) hash = (Math.imul(31, hash) + J.hash(value)) | 0; return hash }
}
/** A view of part of a list. It becomes invalid once the list is resized other than through this view. */
class SubList extends List {
  constructor(whole, from, to) {
    super([], whole.access)
    Object.assign(this, { whole, from, count: to - from, changes: whole.changes })
    Object.defineProperty(this, "a", { get: () => whole.a.slice(from, from + this.size()) })
  }
  size() { return this.whole.changes === this.changes ? this.count : fail("java.util.ConcurrentModificationException", null) }
  resized(by) { this.count += by; this.changes = this.whole.changes }
  get(index) { return this.whole.get(this.from + this.at(index)) }
  set(index, value) { return this.whole.set(this.from + this.at(index), value) }
  add(value) { this.insert(this.count, value); return true }
  insert(index, value) { this.whole.insert(this.from + this.gap(index), value); this.resized(1) }
  removeAt(index) { const value = this.whole.removeAt(this.from + this.at(index)); this.resized(-1); return value }
  clear() { while (this.size() > 0) this.removeAt(this.count - 1) }
  sort(order) { const copy = new List(this.a); copy.sort(order); copy.a.forEach((value, index) => this.set(index, value)) }
}
class LinkedList extends List {
  first(isRequired = true) { return this.a.length > 0 ? this.a[0] : isRequired ? noElement() : null }
  last(isRequired = true) { return this.a.length > 0 ? this.a[this.a.length - 1] : isRequired ? noElement() : null }
  takeFirst(isRequired = true) { const value = this.first(isRequired); if (this.a.length > 0) this.removeAt(0); return value }
  takeLast(isRequired = true) { const value = this.last(isRequired); if (this.a.length > 0) this.removeAt(this.a.length - 1); return value }
}
class ArrayDeque extends LinkedList {
  add(value) { J.some(value, null); return super.add(value) }
  insert(index, value) { J.some(value, null); super.insert(index, value) }
}
named("java.util.ArrayList", List); named("java.util.LinkedList", LinkedList); named("java.util.ArrayDeque", ArrayDeque)

class Entry {
  constructor(key, value, hash = 0) { this.key = key; this.value = value; this.hash = hash }
  getKey() { return this.key }
  getValue() { return this.value }
  setValue(value) { const before = this.value; this.value = value; return before }
  toString() { return J.text(this.key) + "=" + J.text(this.value) }
  equals(other) { return other instanceof Entry && J.equals(this.key, other.key) && J.equals(this.value, other.value) }
  hashCode() { return J.hash(this.key) ^ J.hash(this.value) }
}
named("java.util.Map.Entry", Entry)

/** The base class of maps. Subclasses implement find, make, drop and entries. */
class Mapping {
  changes = 0
  access = "all"
  isEmpty() { return this.size() === 0 }
  get(key) { return this.find(key)?.value ?? null }
  getOrDefault(key, other) { const entry = this.find(key); return entry === null ? other : entry.value }
  containsKey(key) { return this.find(key) !== null }
  containsValue(value) { return this.entries().some((entry) => J.equals(value, entry.value)) }
  changing() { if (this.access === "none") unsupported() }
  put(key, value) {
    this.changing()
    const entry = this.find(key)
    if (entry !== null) return entry.setValue(value)
    this.changes++
    this.make(key, value)
    return null
  }
  putIfAbsent(key, value) { const before = this.get(key); if (before === null) this.put(key, value); return before }
  replace(key, value) { return this.containsKey(key) ? this.put(key, value) : null }
  remove(key) { this.changing(); const entry = this.find(key); if (entry === null) return null; this.changes++; this.drop(entry); return entry.value }
  putAll(other) { this.changing(); this.reserve(other.size()); for (const { key, value } of other.entries()) this.put(key, value) }
  reserve() {}
  clear() { for (const entry of this.entries()) this.remove(entry.key) }
  entrySet() { return new View(this, (entry) => entry, (entry) => { const own = entry instanceof Entry ? this.find(entry.key) : null; return own !== null && J.equals(own.value, entry.value) }) }
  keySet() { return new View(this, (entry) => entry.key, (key) => this.containsKey(key)) }
  values() { return new View(this, (entry) => entry.value, (value) => this.containsValue(value), "java.util.HashMap.Values") }
  toString() { return "{" + this.entries().map((entry) => entry.toString()).join(", ") + "}" }
  equals(other) { return other === this || (other instanceof Mapping && other.size() === this.size() && this.entries().every(({ key, value }) => other.containsKey(key) && J.equals(value, other.get(key)))) }
  hashCode() { return this.entries().reduce((hash, entry) => (hash + entry.hashCode()) | 0, 0) }
}

const spread = (key) => { const hash = J.hash(key); return hash ^ hash >>> 16 }
const tableSize = (capacity) => capacity <= 1 ? 1 : 2 ** (32 - Math.clz32(capacity - 1))
class HashMap extends Mapping {
  /** A capacity of 0 means not yet chosen. It becomes 16, unless putAll sizes the table first. */
  constructor(capacity) { super(); if (capacity < 0) illegal("Illegal initial capacity: " + capacity); this.capacity = capacity === undefined ? 0 : tableSize(capacity); this.table = null; this.count = 0 }
  size() { return this.count }
  find(key) {
    if (this.table === null) return null
    const hash = spread(key)
    for (const entry of this.table[hash & (this.capacity - 1)] ?? []) if (entry.hash === hash && J.equals(key, entry.key)) return entry
    return null
  }
  make(key, value) {
    if (this.table === null) { this.table = []; this.capacity ||= 16 }
    const entry = new Entry(key, value, spread(key))
    this.link(entry)
    this.count++
    if (this.count > this.capacity * 0.75) this.grow(this.capacity * 2)
    return entry
  }
  link(entry) { (this.table[entry.hash & (this.capacity - 1)] ??= []).push(entry) }
  grow(capacity) {
    const all = HashMap.prototype.entries.call(this)
    this.capacity = capacity
    this.table = []
    for (const entry of all) this.link(entry)
  }
  reserve(count) {
    if (count === 0) return
    if (this.table === null) this.capacity = Math.max(this.capacity, tableSize(Math.floor(count / 0.75 + 1)))
    else while (count > this.capacity * 0.75) this.grow(this.capacity * 2)
  }
  drop(entry) { const bucket = this.table[entry.hash & (this.capacity - 1)]; bucket.splice(bucket.indexOf(entry), 1); this.count-- }
  entries() { const all = []; if (this.table !== null) for (let at = 0; at < this.capacity; at++) for (const entry of this.table[at] ?? []) all.push(entry); return all }
}
/** Also keeps its entries in a JavaScript Set, which preserves insertion order. */
class LinkedHashMap extends HashMap {
  order = new Set()
  make(key, value) { this.order.add(super.make(key, value)) }
  drop(entry) { super.drop(entry); this.order.delete(entry) }
  entries() { return Array.from(this.order) }
}
class TreeMap extends Mapping {
  sorted = []
  constructor(order = null) { super(); this.order = order }
  size() { return this.sorted.length }
  /** Returns the index of the first entry whose key is not less than the given key. */
  position(key) {
    const compare = this.order === null ? J.compare : (a, b) => this.order.compare(a, b)
    if (this.sorted.length === 0) compare(key, key)
    let low = 0, high = this.sorted.length
    while (low < high) { const middle = (low + high) >> 1; if (compare(this.sorted[middle].key, key) < 0) low = middle + 1; else high = middle }
    this.isHit = low < this.sorted.length && compare(this.sorted[low].key, key) === 0
    return low
  }
  find(key) { if (this.sorted.length === 0 && key !== null) return null; const at = this.position(key); return this.isHit ? this.sorted[at] : null }
  make(key, value) { this.sorted.splice(this.position(key), 0, new Entry(key, value)) }
  drop(entry) { this.sorted.splice(this.sorted.indexOf(entry), 1) }
  entries() { return this.sorted.slice() }
  /** Returns the nearest entry below (side -1) or above (side 1) a key. With isItself, an equal key matches too. */
  near(key, side, isItself) { const at = this.position(key); if (this.isHit && isItself) return this.sorted[at]; return this.sorted[side < 0 ? at - 1 : this.isHit ? at + 1 : at] ?? null }
  end(side) { return this.sorted[side < 0 ? 0 : this.sorted.length - 1] ?? null }
  take(side) { const entry = this.end(side); if (entry !== null) this.remove(entry.key); return entry }
}
named("java.util.HashMap", HashMap); named("java.util.LinkedHashMap", LinkedHashMap); named("java.util.TreeMap", TreeMap)
J.keyOf = (entry, isRequired = false) => entry === null ? (isRequired ? noElement() : null) : entry.key
J.textOr = (value, other) => value === null ? other : J.text(value)
J.required = (value) => value ?? noElement()

/** The base class of sets. A set equals any other set with the same elements. */
class AnySet extends Collection {
  equals(other) { return other === this || (other instanceof AnySet && other.size() === this.size() && this.containsAll(other)) }
  hashCode() { return elementsOf(this).reduce((hash, value) => (hash + J.hash(value)) | 0, 0) }
}
/** A view of a map's keys, values or entries. Removing from the view removes from the map. */
class View extends AnySet {
  constructor(map, part, contains, name = "java.util.HashMap.KeySet") { super(); this.map = map; this.part = part; this.contains = contains; this.javaName = name }
  size() { return this.map.size() }
  add() { return unsupported() }
  clear() { this.map.clear() }
  remove(value) { const entry = this.map.entries().find((one) => J.equals(value, this.part(one))); if (entry !== undefined) this.map.remove(entry.key); return entry !== undefined }
  iterator() { return new MapIterator(this.map, this.part) }
}
class MapIterator {
  constructor(map, part) { this.map = map; this.part = part; this.left = map.entries(); this.at = 0; this.changes = map.changes; this.last = null }
  hasNext() { return this.at < this.left.length }
  next() {
    if (this.map.changes !== this.changes) fail("java.util.ConcurrentModificationException", null)
    if (this.at >= this.left.length) noElement()
    this.last = this.left[this.at++]
    return this.part(this.last)
  }
  remove() { if (this.last === null) fail("java.lang.IllegalStateException", null); this.map.remove(this.last.key); this.last = null; this.changes = this.map.changes }
}
class MapSet extends AnySet {
  constructor(map, name) { super(); this.map = map; this.javaName = name }
  size() { return this.map.size() }
  contains(value) { return this.map.containsKey(value) }
  add(value) { if (this.map.access === "none") unsupported(); if (this.map.containsKey(value)) return false; this.map.put(value, true); return true }
  remove(value) { return this.map.remove(value) !== null }
  clear() { this.map.clear() }
  iterator() { return new MapIterator(this.map, (entry) => entry.key) }
}
const SETS = { HashMap: ["java.util.HashSet", (capacity) => new HashMap(capacity)], LinkedHashMap: ["java.util.LinkedHashSet", (capacity) => new LinkedHashMap(capacity)], TreeMap: ["java.util.TreeSet", () => new TreeMap()] }
J.newSet = (kind, values = null, capacity = 16) => {
  const [name, make] = SETS[kind]
  const set = new MapSet(make(values === null ? capacity : Math.max(Math.floor(values.size() / 0.75) + 1, 16)), name)
  if (values !== null) J.each(values, (value) => set.add(value))
  return set
}
J.setOf = (map) => new MapSet(map, "java.util.TreeSet")
J.newMap = (kind, other) => { const map = kind === "HashMap" ? new HashMap() : kind === "TreeMap" ? new TreeMap(other instanceof TreeMap ? other.order : null) : new LinkedHashMap(); map.putAll(other); return map }
Object.assign(J, { List, LinkedList, ArrayDeque, HashMap, LinkedHashMap, TreeMap, Entry })
J.copyOf = (values) => new List(elementsOf(values))
J.sized = (capacity) => capacity < 0 ? illegal("Illegal Capacity: " + capacity) : new List()
J.listOf = (values) => new List(values.map((value) => J.some(value, null)), "none")
J.filled = (values, into) => { if (into.length < values.length) return values; values.forEach((value, at) => { into[at] = value }); if (into.length > values.length) into[values.length] = null; return into }
J.reverse = (list) => { const all = elementsOf(list).reverse(); all.forEach((value, at) => list.set(at, value)) }
J.count = (values, wanted) => elementsOf(values).filter((value) => J.equals(wanted, value)).length
J.fill = (array, value) => { for (let at = 0; at < array.length; at++) array[at] = value }

class Order {
  constructor(compare) { this.compare = compare }
  reversed() { return J.reversed(this) }
  equals(other) { return this === other }
  hashCode() { return 1 }
  toString() { return this.javaName }
}
named("java.util.Comparator", Order)
J.NATURAL = new Order(J.compare)
J.CASELESS = new Order((a, b) => J.compareIgnoringCase(a, b))
J.reversed = (order = null) => new Order((a, b) => order === null ? J.compare(b, a) : order.compare(b, a))
J.extreme = (values, side, order = null) => {
  const all = elementsOf(values)
  if (all.length === 0) noElement()
  return all.reduce((best, value) => (order === null ? J.compare(value, best) : order.compare(value, best)) * side > 0 ? value : best)
}
/** Returns an unmodifiable copy. */
J.fixed = (values) => {
  if (values instanceof List) return new List(values.a, "none")
  if (values instanceof Mapping) { const map = new LinkedHashMap(); map.putAll(values); map.access = "none"; return map }
  const set = J.newSet("LinkedHashMap", values)
  set.map.access = "none"
  return set
}
J.mapOf = (parts) => { const map = new LinkedHashMap(); for (let at = 0; at < parts.length; at += 2) map.put(J.some(parts[at], null), J.some(parts[at + 1], null)); map.access = "none"; return map }
J.search = (values, key, order = null) => {
  let low = 0, high = values.length - 1
  while (low <= high) { const middle = (low + high) >>> 1, found = typeof key === "number" || typeof key === "bigint" ? J.compareNumbers(values[middle], key) : order === null ? J.compare(values[middle], key) : order.compare(values[middle], key); if (found < 0) low = middle + 1; else if (found > 0) high = middle - 1; else return middle }
  return -(low + 1)
}
J.swap = (list, a, b) => { list.set(a, list.set(b, list.get(a))) }
J.arrayText = (array, text) => array === null ? "null" : "[" + Array.from(array, text).join(", ") + "]"
J.arraysEqual = (a, b) => a === b || (a !== null && b !== null && a.length === b.length && Array.from(a).every((value, index) => typeof value === "number" ? Object.is(value, b[index]) : J.equals(value, b[index])))
J.arrayPart = (array, from, to, fill) => {
  if (from > to) illegal(from + " > " + to)
  if (from < 0 || from > array.length) fail("java.lang.ArrayIndexOutOfBoundsException", null)
  if (Array.isArray(array)) return Array.from({ length: to - from }, (_, index) => array[from + index] ?? fill)
  const part = new array.constructor(to - from)
  part.set(array.subarray(from, to))
  return part
}
J.sortArray = (array, order = null) => { if (Array.isArray(array)) array.sort(order === null ? J.compare : (a, b) => order.compare(a, b)); else array.sort() }
J.copyArray = (from, at, to, into, length) => {
  if (at < 0 || into < 0 || length < 0 || at + length > from.length || into + length > to.length) fail("java.lang.ArrayIndexOutOfBoundsException", "arraycopy: last source index " + (at + length) + " out of bounds for length " + from.length)
  const part = from.slice(at, at + length)
  for (let index = 0; index < length; index++) to[into + index] = part[index]
}
`
