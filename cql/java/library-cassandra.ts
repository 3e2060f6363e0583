// Declarations of the java.math, java.nio, java.net and Cassandra classes that UDF bodies may use. After "=" comes the
// JavaScript that a call translates to: $0 is the receiver, $1... are the arguments, and `J` is the runtime library
// (runtime.ts). The header of class-table.ts explains the syntax.

/**
 * The typed getters and setters of UDTValue and TupleValue: the method name suffix, the Java type, and the value that a
 * primitive getter returns for null.
 */
const ACCESSORS: readonly (readonly [string, string, string])[] = [
  ["Bool", "boolean", "false"],
  ["Byte", "byte", "0"],
  ["Short", "short", "0"],
  ["Int", "int", "0"],
  ["Long", "long", "0n"],
  ["Time", "long", "0n"],
  ["Float", "float", "0"],
  ["Double", "double", "0"],
  ["String", "String", ""],
  ["Timestamp", "Date", ""],
  ["Date", "LocalDate", ""],
  ["Bytes", "ByteBuffer", ""],
  ["Varint", "BigInteger", ""],
  ["Decimal", "BigDecimal", ""],
  ["UUID", "UUID", ""],
  ["Inet", "InetAddress", ""],
  ["TupleValue", "TupleValue", ""],
  ["UDTValue", "UDTValue", ""],
]
const BOXED: Readonly<Record<string, string>> = {
  boolean: "boolean",
  byte: "byte",
  short: "short",
  int: "int",
  long: "long",
  float: "float",
  double: "double",
}

function accessors(owner: string, key: string): string {
  const lines = ACCESSORS.flatMap(([name, type, none]) => {
    const box = BOXED[type]
    const get = box === undefined ? `$0.get($1, "${name}")` : `J.value($0.get($1, "${name}"), ${none})`
    return [
      `  ${type} get${name}(${key}) = ${get}`,
      `  ${owner} set${name}(${key}, ${type}) = $0.set($1, "${name}", ${box === undefined ? "$2" : `J.box.${box}($2)`})`,
    ]
  })
  return `${lines.join("\n")}
  boolean isNull(${key})
  ${owner} setToNull(${key})
  Object getObject(${key}) = $0.value($1)
  <T> T get(${key}, Class<T>) = $0.value($1, $2)
  <T> List<T> getList(${key}, Class<T>) = $0.get($1, "List", new J.List(), $2)
  <T> Set<T> getSet(${key}, Class<T>) = $0.get($1, "Set", J.newSet("LinkedHashMap"), $2)
  <K, V> Map<K,V> getMap(${key}, Class<K>, Class<V>) = $0.get($1, "Map", new J.LinkedHashMap(), $2, $3)
  ${owner} setList(${key}, List<?>) = $0.set($1, "List", $2)
  ${owner} setSet(${key}, Set<?>) = $0.set($1, "Set", $2)
  ${owner} setMap(${key}, Map<?,?>) = $0.set($1, "Map", $2)
  <T> ${owner} set(${key}, T, Class<T>) = $0.setValue($1, $2, $3)
  <T> ${owner} setList(${key}, List<T>, Class<T>) = $0.set($1, "List", $2, $3)
  <T> ${owner} setSet(${key}, Set<T>, Class<T>) = $0.set($1, "Set", $2, $3)
  <K, V> ${owner} setMap(${key}, Map<K,V>, Class<K>, Class<V>) = $0.set($1, "Map", $2, $3, $4)
`
}

const BUFFER_PARTS: readonly (readonly [string, string, string])[] = [
  ["", "byte", "Int8"],
  ["Char", "char", "Uint16"],
  ["Short", "short", "Int16"],
  ["Int", "int", "Int32"],
  ["Long", "long", "BigInt64"],
  ["Float", "float", "Float32"],
  ["Double", "double", "Float64"],
]

const NUMBERS = `
class java.math.BigInteger : Number, Comparable<BigInteger>
  new (String) = J.integerOf($1)
  new (String, int) = J.integerOf($1, $2)
  static BigInteger ZERO = new J.BigInteger(0n)
  static BigInteger ONE = new J.BigInteger(1n)
  static BigInteger TWO = new J.BigInteger(2n)
  static BigInteger TEN = new J.BigInteger(10n)
  static BigInteger valueOf(long) = new J.BigInteger($1)
${["add", "subtract", "multiply", "divide", "remainder", "mod", "gcd", "and", "or", "xor", "min", "max"].map((name) => `  BigInteger ${name}(BigInteger)`).join("\n")}
  BigInteger modPow(BigInteger, BigInteger)
  BigInteger pow(int)
  BigInteger sqrt()
  BigInteger negate()
  BigInteger abs()
  BigInteger not()
  BigInteger shiftLeft(int)
  BigInteger shiftRight(int)
  boolean testBit(int)
  int bitLength()
  int signum()
  int compareTo(BigInteger)
  int intValueExact() = $0.exactly("int", "int")
  long longValueExact() = $0.exactly("long", "long")
  String toString(int) = J.inRadix($0.v, $1)

class java.math.RoundingMode
${["UP", "DOWN", "CEILING", "FLOOR", "HALF_UP", "HALF_DOWN", "HALF_EVEN", "UNNECESSARY"].map((name, ordinal) => `  static RoundingMode ${name} = J.ROUNDING[${ordinal}]`).join("\n")}

class java.math.MathContext
  static MathContext UNLIMITED = J.context(0)
  static MathContext DECIMAL32 = J.context(7, 6)
  static MathContext DECIMAL64 = J.context(16, 6)
  static MathContext DECIMAL128 = J.context(34, 6)
  new (int) = J.context($1)
  new (int, RoundingMode) = J.context($1, $2.ordinal)
  int getPrecision() = $0.precision

class java.math.BigDecimal : Number, Comparable<BigDecimal>
  new (String) = J.decimal($1)
  new (String, MathContext) = J.decimal($1, $2)
  new (int) = new J.BigDecimal(BigInt($1), 0)
  new (long) = new J.BigDecimal($1, 0)
  new (double) = J.exactDecimal($1)
  new (BigInteger) = new J.BigDecimal($1.v, 0)
  new (BigInteger, int) = new J.BigDecimal($1.v, $2)
${["UP", "DOWN", "CEILING", "FLOOR", "HALF_UP", "HALF_DOWN", "HALF_EVEN", "UNNECESSARY"].map((name, ordinal) => `  static int ROUND_${name} = ${ordinal}`).join("\n")}
  static BigDecimal ZERO = new J.BigDecimal(0n, 0)
  static BigDecimal ONE = new J.BigDecimal(1n, 0)
  static BigDecimal TEN = new J.BigDecimal(10n, 0)
  static BigDecimal valueOf(long) = new J.BigDecimal($1, 0)
  static BigDecimal valueOf(long, int) = new J.BigDecimal($1, $2)
  static BigDecimal valueOf(double) = J.decimal(J.doubleText($1))
${["add", "subtract", "multiply", "divide"].map((name) => `  BigDecimal ${name}(BigDecimal)\n  BigDecimal ${name}(BigDecimal, MathContext)`).join("\n")}
${["remainder", "divideToIntegralValue", "min", "max"].map((name) => `  BigDecimal ${name}(BigDecimal)`).join("\n")}
  BigDecimal divide(BigDecimal, RoundingMode) = $0.dividedTo($1, $0.s, $2.ordinal)
  BigDecimal divide(BigDecimal, int) = $0.dividedTo($1, $0.s, $2)
  BigDecimal divide(BigDecimal, int, RoundingMode) = $0.dividedTo($1, $2, $3.ordinal)
  BigDecimal divide(BigDecimal, int, int) = $0.dividedTo($1, $2, $3)
  BigDecimal pow(int)
  BigDecimal negate()
  BigDecimal abs()
  BigDecimal round(MathContext)
  BigDecimal setScale(int) = $0.setScale($1, 7)
  BigDecimal setScale(int, int)
  BigDecimal setScale(int, RoundingMode) = $0.setScale($1, $2.ordinal)
  BigDecimal movePointLeft(int) = $0.movePoint($1)
  BigDecimal movePointRight(int) = $0.movePoint(-$1)
  BigDecimal stripTrailingZeros()
  BigInteger toBigInteger()
  BigInteger unscaledValue()
  String toPlainString()
  int scale()
  int precision()
  int signum()
  int compareTo(BigDecimal)
`

export const CASSANDRA_LIBRARY = `
class java.net.InetAddress
  String getHostAddress()
  byte[] getAddress()
  boolean isLoopbackAddress()
  boolean isAnyLocalAddress()
  boolean isMulticastAddress()
  boolean isSiteLocalAddress()

class java.net.Inet4Address : InetAddress
class java.net.Inet6Address : InetAddress

class java.nio.ByteBuffer : Comparable<ByteBuffer>
  static ByteBuffer allocate(int) = J.buffer($1)
  static ByteBuffer wrap(byte[]) = J.wrapped($1)
  static ByteBuffer wrap(byte[], int, int) = J.wrapped($1, $2, $3)
${BUFFER_PARTS.map(
  ([name, type, kind]) => `  ${type} get${name}() = $0.read("${kind}")
  ${type} get${name}(int) = $0.read("${kind}", $1)
  ByteBuffer put${name}(${type}) = $0.write("${kind}", $1)
  ByteBuffer put${name}(int, ${type}) = J.putAt($0, "${kind}", $1, $2)`,
).join("\n")}
  ByteBuffer get(byte[]) = $0.readAll($1)
  ByteBuffer get(byte[], int, int) = $0.readAll($1, $2, $3)
  ByteBuffer put(byte[]) = $0.writeAll($1)
  ByteBuffer put(byte[], int, int) = $0.writeAll($1, $2, $3)
  ByteBuffer put(ByteBuffer) = $0.writeAll($1.pass())
  int position() = $0.position
  int limit() = $0.limit
  int capacity() = $0.b.length
  int remaining() = J.remaining($0)
  boolean hasRemaining() = (J.remaining($0) > 0)
  ByteBuffer position(int) = $0.move($1)
  ByteBuffer limit(int) = J.limit($0, $1)
  ByteBuffer flip() = J.flip($0)
  ByteBuffer rewind() = $0.move(0)
  ByteBuffer clear() = J.clear($0)
  ByteBuffer duplicate() = J.duplicate($0)
  ByteBuffer asReadOnlyBuffer() = J.duplicate($0)
  ByteBuffer slice() = new J.ByteBuffer($0.rest())
  boolean hasArray() = J.first(true, $0)
  int arrayOffset() = J.first(0, $0)
  byte[] array() = J.signed($0.b)
  int compareTo(ByteBuffer)

class org.apache.cassandra.cql3.functions.types.LocalDate
  static LocalDate fromDaysSinceEpoch(int) = new J.LocalDate($1)
  static LocalDate fromMillisSinceEpoch(long) = new J.LocalDate(Math.floor(Number($1) / 86400000))
  int getDaysSinceEpoch() = $0.days
  int getYear()
  int getMonth()
  int getDay()
  LocalDate add(int, int)

class org.apache.cassandra.cql3.functions.types.Duration
  static Duration newInstance(int, int, long) = new J.Duration($1, $2, $3)
  static Duration from(String) = J.durationOf($1)
  int getMonths() = $0.months
  int getDays() = $0.days
  long getNanoseconds() = $0.nanoseconds

class org.apache.cassandra.cql3.functions.types.TupleType
  TupleValue newValue()

class org.apache.cassandra.cql3.functions.types.UserType
  UDTValue newValue()
  String getKeyspace()
  String getTypeName()

class org.apache.cassandra.cql3.functions.types.TupleValue
  TupleType getType()
${accessors("TupleValue", "int")}

class org.apache.cassandra.cql3.functions.types.UDTValue
  UserType getType()
${accessors("UDTValue", "int")}
${accessors("UDTValue", "String")}

class org.apache.cassandra.cql3.functions.UDFContext
  UDTValue newArgUDTValue(String) = $0.newArgument($1, "udt")
  UDTValue newArgUDTValue(int) = $0.newArgument($1, "udt")
  UDTValue newReturnUDTValue() = $0.newReturn("udt")
  UDTValue newUDTValue(String) = $0.newUser($1)
  TupleValue newArgTupleValue(String) = $0.newArgument($1, "tuple")
  TupleValue newArgTupleValue(int) = $0.newArgument($1, "tuple")
  TupleValue newReturnTupleValue() = $0.newReturn("tuple")
  TupleValue newTupleValue(String) = $0.newTuple($1)
${NUMBERS}`
