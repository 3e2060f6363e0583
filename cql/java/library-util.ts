// Declarations of the java.util classes that UDF bodies may use. After "=" comes the JavaScript that a call translates
// to: $0 is the receiver, $1... are the arguments, and `J` is the runtime library (runtime.ts). The header of
// class-table.ts explains the syntax.

const MAP_KINDS = ["HashMap", "LinkedHashMap"] as const
const SET_KINDS = [
  ["HashSet", "HashMap", ""],
  ["LinkedHashSet", "LinkedHashMap", " : HashSet<E>"],
] as const

const maps = MAP_KINDS.map(
  (kind) => `
class java.util.${kind}<K, V> : ${kind === "HashMap" ? "Map<K,V>" : "HashMap<K,V>"}
  new () = new J.${kind}()
  new (int) = new J.${kind}($1)
  new (int, float) = new J.${kind}($1, $2)
  new (Map<?,?>) = J.newMap("${kind}", $1)
`,
).join("")

const sets = SET_KINDS.map(
  ([name, kind, parent]) => `
class java.util.${name}<E>${parent === "" ? " : Set<E>" : parent}
  new () = J.newSet("${kind}")
  new (int) = J.newSet("${kind}", null, $1)
  new (Collection<?>) = J.newSet("${kind}", $1)
`,
).join("")

/**
 * Declares one overload of an Arrays method per element type. `text` is the JavaScript function that formats an
 * element.
 */
const perElement = (line: (type: string, text: string) => string): string =>
  [
    ["boolean", "String"],
    ["byte", "String"],
    ["short", "String"],
    ["char", "(code) => String.fromCharCode(code)"],
    ["int", "String"],
    ["long", "String"],
    ["float", "J.floatText"],
    ["double", "J.doubleText"],
    ["Object", "J.text"],
  ]
    .map(([type, text]) => line(type as string, text as string))
    .join("\n")

const ARRAYS = `
class java.util.Arrays
  static <T> List<T> asList(T...) = new J.List($1, "set")
${perElement(
  (type, text) => `  static String toString(${type}[]) = J.arrayText($1, ${text})
  static boolean equals(${type}[], ${type}[]) = J.arraysEqual($1, $2)
  static void fill(${type}[], ${type}) = J.fill($1, $2)`,
)}
${["byte", "short", "char", "int", "long", "float", "double"]
  .map(
    (type) => `  static void sort(${type}[]) = J.sortArray($1)
  static int binarySearch(${type}[], ${type}) = J.search($1, $2)
  static ${type}[] copyOf(${type}[], int) = J.arrayPart($1, 0, $2)
  static ${type}[] copyOfRange(${type}[], int, int) = J.arrayPart($1, $2, $3)`,
  )
  .join("\n")}
  static void sort(Object[]) = J.sortArray($1)
  static <T> void sort(T[], Comparator<?>) = J.sortArray($1, $2)
  static <T> T[] copyOf(T[], int) = J.arrayPart($1, 0, $2, null)
  static <T> T[] copyOfRange(T[], int, int) = J.arrayPart($1, $2, $3, null)
`

const COLLECTIONS = `
class java.util.Collections
  static <T> List<T> emptyList() = J.fixed(new J.List())
  static <T> Set<T> emptySet() = J.fixed(J.newSet("HashMap"))
  static <K, V> Map<K,V> emptyMap() = J.fixed(new J.HashMap())
  static <T> List<T> singletonList(T) = new J.List([$1], "none")
  static <T> Set<T> singleton(T) = J.fixed(J.newSet("HashMap", new J.List([$1])))
  static <K, V> Map<K,V> singletonMap(K, V) = J.mapOf([$1, $2])
  static <T> List<T> nCopies(int, T) = new J.List(J.newArray("", [$1], $2), "none")
  static <T> List<T> unmodifiableList(List<T>) = J.fixed($1)
  static <T> Set<T> unmodifiableSet(Set<T>) = J.fixed($1)
  static <K, V> Map<K,V> unmodifiableMap(Map<K,V>) = J.fixed($1)
  static <T> void sort(List<T>) = $1.sort(null)
  static <T> void sort(List<T>, Comparator<?>) = $1.sort($2)
  static void reverse(List<?>) = J.reverse($1)
  static void swap(List<?>, int, int) = J.swap($1, $2, $3)
  static <T> T max(Collection<T>) = J.extreme($1, 1)
  static <T> T min(Collection<T>) = J.extreme($1, -1)
  static <T> T max(Collection<T>, Comparator<?>) = J.extreme($1, 1, $2)
  static <T> T min(Collection<T>, Comparator<?>) = J.extreme($1, -1, $2)
  static int frequency(Collection<?>, Object) = J.count($1, $2)
  static <T> boolean addAll(Collection<T>, T...) = $1.addAll($2)
  static <T> int binarySearch(List<T>, T) = J.search($1.a, $2)
  static <T> Comparator<T> reverseOrder() = J.reversed()
  static <T> Comparator<T> reverseOrder(Comparator<T>) = J.reversed($1)

class java.util.Objects
  static boolean equals(Object, Object) = J.equals($1, $2)
  static int hashCode(Object) = J.hash($1)
  static int hash(Object...) = new J.List($1).hashCode()
  static String toString(Object) = J.text($1)
  static String toString(Object, String) = J.textOr($1, $2)
  static boolean isNull(Object) = ($1 === null)
  static boolean nonNull(Object) = ($1 !== null)
  static <T> T requireNonNull(T) = J.some($1, null)
  static <T> T requireNonNull(T, String) = J.some($1, $2)
`

const QUEUES = `
class java.util.Queue<E> : Collection<E>
  boolean offer(E) = $0.add($1)
  E peek() = $0.first(false)
  E element() = $0.first()
  E poll() = $0.takeFirst(false)
  E remove() = $0.takeFirst()

class java.util.Deque<E> : Queue<E>
  void addFirst(E) = $0.insert(0, $1)
  void addLast(E) = $0.add($1)
  boolean offerLast(E) = $0.add($1)
  void push(E) = $0.insert(0, $1)
  E pop() = $0.takeFirst()
  E getFirst() = $0.first()
  E getLast() = $0.last()
  E peekFirst() = $0.first(false)
  E peekLast() = $0.last(false)
  E pollFirst() = $0.takeFirst(false)
  E pollLast() = $0.takeLast(false)
  E removeFirst() = $0.takeFirst()
  E removeLast() = $0.takeLast()

class java.util.LinkedList<E> : List<E>, Deque<E>
  new () = new J.LinkedList()
  new (Collection<?>) = new J.LinkedList($1.toArray())

class java.util.ArrayDeque<E> : Deque<E>
  new () = new J.ArrayDeque()
  new (int) = new J.ArrayDeque([], "all", $1)
  new (Collection<?>) = new J.ArrayDeque($1.toArray())
`

const SORTED = `
class java.util.TreeMap<K, V> : NavigableMap<K,V>
  new () = new J.TreeMap()
  new (Comparator<?>) = new J.TreeMap($1)
  new (Map<?,?>) = J.newMap("TreeMap", $1)

class java.util.SortedMap<K, V> : Map<K,V>
  K firstKey() = J.keyOf($0.end(-1), true)
  K lastKey() = J.keyOf($0.end(1), true)

class java.util.NavigableMap<K, V> : SortedMap<K,V>
  Map.Entry<K,V> firstEntry() = $0.end(-1)
  Map.Entry<K,V> lastEntry() = $0.end(1)
  Map.Entry<K,V> pollFirstEntry() = $0.take(-1)
  Map.Entry<K,V> pollLastEntry() = $0.take(1)
  K lowerKey(K) = J.keyOf($0.near($1, -1, false))
  K floorKey(K) = J.keyOf($0.near($1, -1, true))
  K ceilingKey(K) = J.keyOf($0.near($1, 1, true))
  K higherKey(K) = J.keyOf($0.near($1, 1, false))
  Map.Entry<K,V> lowerEntry(K) = $0.near($1, -1, false)
  Map.Entry<K,V> floorEntry(K) = $0.near($1, -1, true)
  Map.Entry<K,V> ceilingEntry(K) = $0.near($1, 1, true)
  Map.Entry<K,V> higherEntry(K) = $0.near($1, 1, false)

class java.util.TreeSet<E> : NavigableSet<E>
  new () = J.setOf(new J.TreeMap())
  new (Comparator<?>) = J.setOf(new J.TreeMap($1))
  new (Collection<?>) = J.newSet("TreeMap", $1)

class java.util.SortedSet<E> : Set<E>
  E first() = J.keyOf($0.map.end(-1), true)
  E last() = J.keyOf($0.map.end(1), true)

class java.util.NavigableSet<E> : SortedSet<E>
  E pollFirst() = J.keyOf($0.map.take(-1))
  E pollLast() = J.keyOf($0.map.take(1))
  E lower(E) = J.keyOf($0.map.near($1, -1, false))
  E floor(E) = J.keyOf($0.map.near($1, -1, true))
  E ceiling(E) = J.keyOf($0.map.near($1, 1, true))
  E higher(E) = J.keyOf($0.map.near($1, 1, false))
`

export const UTIL_LIBRARY = `
class java.util.Iterator<E>
  boolean hasNext()
  E next()
  void remove()

class java.util.ListIterator<E> : Iterator<E>
  boolean hasPrevious()
  E previous()
  void set(E)
  void add(E)
  int nextIndex() = $0.at

class java.util.Comparator<T>
  int compare(T, T)
  Comparator<T> reversed()
  static <T> Comparator<T> naturalOrder() = J.NATURAL
  static <T> Comparator<T> reverseOrder() = J.reversed()

class java.util.Collection<E> : Iterable<E>
  int size()
  boolean isEmpty()
  boolean contains(Object)
  boolean containsAll(Collection<?>)
  boolean add(E)
  boolean addAll(Collection<?>)
  boolean remove(Object)
  boolean removeAll(Collection<?>)
  boolean retainAll(Collection<?>)
  void clear()
  Object[] toArray()
  <T> T[] toArray(T[]) = J.filled($0.toArray(), $1)

class java.util.List<E> : Collection<E>
  static <T> List<T> of(T...) = J.listOf($1)
  E get(int)
  E set(int, E)
  void add(int, E) = $0.insert($1, $2)
  boolean addAll(int, Collection<?>) = $0.insertAll($1, $2)
  E remove(int) = $0.removeAt($1)
  int indexOf(Object)
  int lastIndexOf(Object)
  List<E> subList(int, int)
  void sort(Comparator<?>)
  ListIterator<E> listIterator() = $0.iterator()

class java.util.ArrayList<E> : List<E>
  new () = new J.List()
  new (int) = J.sized($1)
  new (Collection<?>) = J.copyOf($1)

class java.util.Set<E> : Collection<E>
  static <T> Set<T> of(T...) = J.fixed(J.newSet("LinkedHashMap", J.listOf($1)))

class java.util.Map.Entry<K, V>
  K getKey()
  V getValue()
  V setValue(V)

class java.util.Map<K, V>
  static <K, V> Map<K,V> of() = J.mapOf([])
  static <K, V> Map<K,V> of(K, V) = J.mapOf([$1, $2])
  static <K, V> Map<K,V> of(K, V, K, V) = J.mapOf([$1, $2, $3, $4])
  static <K, V> Map<K,V> of(K, V, K, V, K, V) = J.mapOf([$1, $2, $3, $4, $5, $6])
  int size()
  boolean isEmpty()
  V get(Object)
  V getOrDefault(Object, V)
  boolean containsKey(Object)
  boolean containsValue(Object)
  V put(K, V)
  V putIfAbsent(K, V)
  V replace(K, V)
  V remove(Object)
  void putAll(Map<?,?>)
  void clear()
  Set<K> keySet()
  Collection<V> values()
  Set<Map.Entry<K,V>> entrySet()
${maps}${sets}${SORTED}${QUEUES}${ARRAYS}${COLLECTIONS}
class java.util.Locale
  static Locale ENGLISH = null
  static Locale ROOT = null
  static Locale US = null

class java.util.Calendar
  static int YEAR = 1
  static int MONTH = 2
  static int WEEK_OF_YEAR = 3
  static int DATE = 5
  static int DAY_OF_MONTH = 5
  static int DAY_OF_YEAR = 6

class java.util.Date : Comparable<Date>
  new (long) = new J.JavaDate($1)
  long getTime()
  void setTime(long)
  boolean before(Date) = ($0.compareTo($1) < 0)
  boolean after(Date) = ($0.compareTo($1) > 0)
  int compareTo(Date)
  int getYear() = ($0.part("FullYear") - 1900)
  int getMonth() = $0.part("Month")
  int getDate() = $0.part("Date")
  int getDay() = $0.part("Day")
  int getHours() = $0.part("Hours")
  int getMinutes() = $0.part("Minutes")
  int getSeconds() = $0.part("Seconds")

class java.util.UUID : Comparable<UUID>
  new (long, long) = J.uuid($1, $2)
  static UUID fromString(String) = J.uuidOf($1)
  long getMostSignificantBits() = $0.high
  long getLeastSignificantBits() = $0.low
  int version()
  int variant()
  long timestamp()
  int compareTo(UUID)
`
