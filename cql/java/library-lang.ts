// Declarations of the java.lang classes that UDF bodies may use. After "=" comes the JavaScript that a call translates
// to: $0 is the receiver, $1... are the arguments, and `J` is the runtime library (runtime.ts). The header of
// class-table.ts explains the syntax.
import type { PrimitiveName } from "./java-type.ts"

interface Range {
  readonly least: string
  readonly most: string
}

/** Declares Byte, Short, Integer or Long, which have mostly the same members. */
function integerBox(name: string, type: PrimitiveName, { least, most }: Range, more: string): string {
  const parse = `parse${name === "Integer" ? "Int" : name}`
  return `
class java.lang.${name} : Number, Comparable<${name}>
  new (${type}) = J.fresh.${type}($1)
  new (String) = J.fresh.${type}(J.parseWhole($1, 10, "${type}"))
  static ${type} MIN_VALUE = ${least}
  static ${type} MAX_VALUE = ${most}
  static int BYTES = ${{ byte: 1, short: 2, int: 4, long: 8 }[type as "int"]}
  static int SIZE = ${{ byte: 8, short: 16, int: 32, long: 64 }[type as "int"]}
  static ${type} ${parse}(String) = J.parseWhole($1, 10, "${type}")
  static ${type} ${parse}(String, int) = J.parseWhole($1, $2, "${type}")
  static ${name} valueOf(${type}) = J.box.${type}($1)
  static ${name} valueOf(String) = J.box.${type}(J.parseWhole($1, 10, "${type}"))
  static ${name} valueOf(String, int) = J.box.${type}(J.parseWhole($1, $2, "${type}"))
  static String toString(${type}) = String($1)
  static int compare(${type}, ${type}) = J.box.${type}($1).compareTo(J.box.${type}($2))
  static int hashCode(${type}) = J.box.${type}($1).hashCode()
  int compareTo(${name})
${more}`
}

const bitwise = (type: "int" | "long"): string => {
  const [wide, zero] = type === "int" ? ["J.unsigned(32, BigInt($1))", " - 32"] : ["$1", ""]
  return `
  static String toString(${type}, int) = J.inRadix($1, $2)
  static String toHexString(${type}) = J.unsignedText($1, 16)
  static String toBinaryString(${type}) = J.unsignedText($1, 2)
  static String toOctalString(${type}) = J.unsignedText($1, 8)
  static String toUnsignedString(${type}) = J.unsignedText($1, 10)
  static ${type} rotateLeft(${type}, int) = J.rotated($1, $2)
  static ${type} rotateRight(${type}, int) = J.rotated($1, 0 - $2)
  static int bitCount(${type}) = J.bitCount(${wide})
  static int numberOfLeadingZeros(${type}) = (J.leadingZeros(${wide})${zero})
  static int numberOfTrailingZeros(${type}) = ${type === "int" ? "Math.min(32, J.trailingZeros(BigInt($1)))" : "J.trailingZeros($1)"}
  static int signum(${type}) = J.sign($1)
  static ${type} max(${type}, ${type}) = J.max($1, $2)
  static ${type} min(${type}, ${type}) = J.min($1, $2)
  static ${type} sum(${type}, ${type}) = ${type === "int" ? "($1 + $2 | 0)" : "BigInt.asIntN(64, $1 + $2)"}`
}

function floatingBox(name: "Float" | "Double", type: "float" | "double", range: Range, more: string): string {
  const round = type === "float" ? "Math.fround" : ""
  return `
class java.lang.${name} : Number, Comparable<${name}>
  new (${type}) = J.fresh.${type}($1)
  new (String) = J.fresh.${type}(${round}(J.parseFloating($1)))
  static ${type} MAX_VALUE = ${range.most}
  static ${type} MIN_VALUE = ${range.least}
  static ${type} NaN = NaN
  static ${type} POSITIVE_INFINITY = Infinity
  static ${type} NEGATIVE_INFINITY = -Infinity
  static ${type} parse${name}(String) = ${round}(J.parseFloating($1))
  static ${name} valueOf(${type}) = J.box.${type}($1)
  static ${name} valueOf(String) = J.box.${type}(${round}(J.parseFloating($1)))
  static String toString(${type}) = J.${type}Text($1)
  static int compare(${type}, ${type}) = J.compareNumbers($1, $2)
  static int hashCode(${type}) = J.box.${type}($1).hashCode()
  static boolean isNaN(${type}) = Number.isNaN($1)
  static boolean isInfinite(${type}) = (Math.abs($1) === Infinity)
  static boolean isFinite(${type}) = Number.isFinite($1)
  static ${type} max(${type}, ${type}) = Math.max($1, $2)
  static ${type} min(${type}, ${type}) = Math.min($1, $2)
  static ${type} sum(${type}, ${type}) = ${round}($1 + $2)
  boolean isNaN() = Number.isNaN($0.v)
  boolean isInfinite() = (Math.abs($0.v) === Infinity)
  int compareTo(${name})
${more}`
}

const LONG: Range = { least: "-9223372036854775808", most: "9223372036854775807" }
const NUMBERS = [
  integerBox("Byte", "byte", { least: "-128", most: "127" }, "  static int toUnsignedInt(byte) = ($1 & 255)"),
  integerBox("Short", "short", { least: "-32768", most: "32767" }, "  static int toUnsignedInt(short) = ($1 & 65535)"),
  integerBox(
    "Integer",
    "int",
    { least: "-2147483648", most: "2147483647" },
    `${bitwise("int")}\n  static long toUnsignedLong(int) = J.unsigned(32, BigInt($1))`,
  ),
  integerBox("Long", "long", LONG, bitwise("long")),
  floatingBox(
    "Float",
    "float",
    { least: "1.401298464324817e-45", most: "3.4028234663852886e38" },
    "  static int floatToIntBits(float) = J.floatBits($1)\n  static float intBitsToFloat(int) = J.bitsToFloat($1)",
  ),
  floatingBox(
    "Double",
    "double",
    { least: "5e-324", most: "1.7976931348623157e308" },
    "  static long doubleToLongBits(double) = J.doubleBits($1)\n  static double longBitsToDouble(long) = J.bitsToDouble($1)",
  ),
].join("")

/** Declares one overload per arithmetic type (int, long, float, double), for methods such as Math.max. */
const perNumber = (line: (type: string, round: string) => string): string =>
  ["int", "long", "float", "double"].map((type) => line(type, type === "float" ? "Math.fround" : "")).join("\n")
const perExact = (type: "int" | "long"): string => {
  const one = type === "int" ? "1" : "1n"
  return `
  static ${type} addExact(${type}, ${type}) = J.exact($1 + $2, "${type}")
  static ${type} subtractExact(${type}, ${type}) = J.exact($1 - $2, "${type}")
  static ${type} multiplyExact(${type}, ${type}) = J.exact($1 * $2, "${type}")
  static ${type} incrementExact(${type}) = J.exact($1 + ${one}, "${type}")
  static ${type} decrementExact(${type}) = J.exact($1 - ${one}, "${type}")
  static ${type} negateExact(${type}) = J.exact(-$1, "${type}")`
}
/** Declares Math methods that map directly to the JavaScript functions of the same names. */
const same = (names: string): string =>
  names
    .split(" ")
    .map((name) => `  static double ${name}(double) = Math.${name}($1)`)
    .join("\n")
const character = (name: string, template: string): string =>
  `  static boolean ${name}(char) = ${template}\n  static boolean ${name}(int) = ${template}`

const MATH = `
class java.lang.StrictMath : Math

class java.lang.Math
  static double PI = 3.141592653589793
  static double E = 2.718281828459045
  static int abs(int) = (Math.abs($1) | 0)
  static long abs(long) = J.absLong($1)
  static float abs(float) = Math.abs($1)
  static double abs(double) = Math.abs($1)
${perNumber((type) => `  static ${type} max(${type}, ${type}) = J.max($1, $2)`)}
${perNumber((type) => `  static ${type} min(${type}, ${type}) = J.min($1, $2)`)}
${same("sqrt cbrt ceil floor sin cos tan asin acos atan sinh cosh tanh exp expm1 log log10 log1p")}
  static double atan2(double, double) = Math.atan2($1, $2)
  static double hypot(double, double) = Math.hypot($1, $2)
  static double pow(double, double) = Math.pow($1, $2)
  static double rint(double) = J.halfEven($1)
  static int round(float) = J.toInt(J.halfUp($1))
  static long round(double) = J.toLong(J.halfUp($1))
  static double signum(double) = Math.sign($1)
  static float signum(float) = Math.sign($1)
  static double copySign(double, double) = J.withSign($1, $2)
  static float copySign(float, float) = J.withSign($1, $2)
  static double toRadians(double) = ($1 * 0.017453292519943295)
  static double toDegrees(double) = ($1 * 57.29577951308232)
  static int floorDiv(int, int) = J.floorDivide($1, $2)
  static long floorDiv(long, long) = J.floorDivideLong($1, $2)
  static int floorMod(int, int) = J.floorRemainder($1, $2)
  static long floorMod(long, long) = J.floorRemainderLong($1, $2)
  static int toIntExact(long) = Number(J.exact($1, "int"))
${perExact("int")}
${perExact("long")}
`

const CHARACTERS = `
class java.lang.Character : Comparable<Character>
  new (char) = J.fresh.char($1)
  static char MIN_VALUE = 0
  static char MAX_VALUE = 65535
  static Character valueOf(char) = J.box.char($1)
  static String toString(char) = String.fromCharCode($1)
  static String toString(int) = String.fromCodePoint($1)
  static int compare(char, char) = ($1 - $2)
  static int getNumericValue(char) = J.digit($1, 36)
  static int digit(char, int) = J.digit($1, $2)
  static char forDigit(int, int) = J.forDigit($1, $2)
  static char toUpperCase(char) = J.changeCase($1, String.fromCharCode($1).toUpperCase())
  static char toLowerCase(char) = J.changeCase($1, String.fromCharCode($1).toLowerCase())
${character("isDigit", "J.charIs($1, J.DIGIT)")}
${character("isLetter", "J.charIs($1, J.LETTER)")}
${character("isLetterOrDigit", "J.charIs($1, J.LETTER_OR_DIGIT)")}
${character("isUpperCase", "J.charIs($1, J.UPPER)")}
${character("isLowerCase", "J.charIs($1, J.LOWER)")}
${character("isWhitespace", "J.isWhite($1)")}
  char charValue() = $0.v
  int compareTo(Character)
`

const appended = (method: string, prefix: string): string =>
  [
    ["char", "String.fromCharCode(#)"],
    ["boolean", "#"],
    ["int", "#"],
    ["long", "#"],
    ["float", "J.floatText(#)"],
    ["double", "J.doubleText(#)"],
    ["char[]", "J.charsText(#)"],
    ["Object", "J.text(#)"],
    ["String", "#"],
  ]
    .map(
      ([type, text]) =>
        `  StringBuilder ${method}(${prefix === "" ? "" : "int, "}${type}) = $0.${method}(${prefix}${(text as string).replace("#", prefix === "" ? "$1" : "$2")})`,
    )
    .join("\n")

const TEXTS = `
class java.lang.CharSequence
  int length() = J.text($0).length
  char charAt(int) = J.charAt(J.text($0), $1)

class java.lang.String : Comparable<String>, CharSequence
  new () = ""
  new (String) = $1
  new (char[]) = J.charsText($1)
  new (byte[]) = J.bytesText($1)
  new (StringBuilder) = $1.toString()
  static Comparator<String> CASE_INSENSITIVE_ORDER = J.CASELESS
  static String valueOf(Object) = J.text($1)
  static String valueOf(char[]) = J.charsText($1)
  static String valueOf(char) = String.fromCharCode($1)
  static String valueOf(boolean) = String($1)
  static String valueOf(int) = String($1)
  static String valueOf(long) = String($1)
  static String valueOf(float) = J.floatText($1)
  static String valueOf(double) = J.doubleText($1)
  static String format(String, Object...) = J.format($1, $2)
  static String join(CharSequence, CharSequence...) = J.join(J.text($1), $2)
  static String join(CharSequence, Iterable<?>) = J.join(J.text($1), $2)
  int length() = $0.length
  boolean isEmpty() = ($0 === "")
  boolean isBlank() = (J.strip($0, 0) === "")
  char charAt(int) = J.charAt($0, $1)
  int codePointAt(int) = J.codePointAt($0, $1)
  boolean equals(Object) = ($0 === $1)
  boolean equalsIgnoreCase(String) = J.sameIgnoringCase($0, $1)
  boolean contentEquals(CharSequence) = ($0 === J.text($1))
  int compareTo(String) = J.compare($0, $1)
  int compareToIgnoreCase(String) = J.compareIgnoringCase($0, J.some($1, null))
  String substring(int) = J.substring($0, $1)
  String substring(int, int) = J.substring($0, $1, $2)
  CharSequence subSequence(int, int) = J.substring($0, $1, $2)
  int indexOf(int) = $0.indexOf(String.fromCodePoint($1))
  int indexOf(int, int) = $0.indexOf(String.fromCodePoint($1), $2)
  int indexOf(String) = $0.indexOf(J.some($1, null))
  int indexOf(String, int) = $0.indexOf(J.some($1, null), $2)
  int lastIndexOf(int) = $0.lastIndexOf(String.fromCodePoint($1))
  int lastIndexOf(int, int) = J.lastIndexOf($0, String.fromCodePoint($1), $2)
  int lastIndexOf(String) = $0.lastIndexOf(J.some($1, null))
  int lastIndexOf(String, int) = J.lastIndexOf($0, J.some($1, null), $2)
  boolean contains(CharSequence) = $0.includes(J.text(J.some($1, null)))
  boolean startsWith(String) = $0.startsWith(J.some($1, null))
  boolean startsWith(String, int) = J.startsAt($0, J.some($1, null), $2)
  boolean endsWith(String) = $0.endsWith(J.some($1, null))
  String concat(String) = ($0 + J.some($1, 'Cannot invoke "String.isEmpty()" because "str" is null'))
  String trim() = J.trim($0)
  String strip() = J.strip($0, 0)
  String stripLeading() = J.strip($0, 1)
  String stripTrailing() = J.strip($0, 2)
  String repeat(int) = J.repeat($0, $1)
  String toUpperCase() = $0.toUpperCase()
  String toLowerCase() = $0.toLowerCase()
  String toUpperCase(Locale) = J.first($0.toUpperCase(), $1)
  String toLowerCase(Locale) = J.first($0.toLowerCase(), $1)
  String replace(char, char) = $0.replaceAll(String.fromCharCode($1), J.literally(String.fromCharCode($2)))
  String replace(CharSequence, CharSequence) = $0.replaceAll(J.text(J.some($1, null)), J.literally(J.text(J.some($2, null))))
  String replaceAll(String, String) = J.replaceAll($0, $1, $2, "g")
  String replaceFirst(String, String) = J.replaceAll($0, $1, $2, "")
  boolean matches(String) = J.matches($0, $1)
  String[] split(String) = J.split($0, $1, 0)
  String[] split(String, int) = J.split($0, $1, $2)
  char[] toCharArray() = J.chars($0)
  byte[] getBytes() = J.bytes($0)
  String intern() = $0

class java.lang.StringBuilder : CharSequence, Comparable<StringBuilder>
  new () = new J.StringBuilder()
  new (int) = new J.StringBuilder("", $1)
  new (String) = new J.StringBuilder(J.some($1, null))
${appended("append", "")}
${appended("insert", "$1, ")}
  int length()
  int capacity() = ($0.length() + 16)
  char charAt(int) = J.charAt($0.s, $0.checked($1))
  StringBuilder reverse()
  StringBuilder delete(int, int) = $0.deleteRange($1, $2)
  StringBuilder deleteCharAt(int)
  StringBuilder replace(int, int, String)
  void setCharAt(int, char)
  void setLength(int)
  int indexOf(String) = $0.s.indexOf($1)
  int lastIndexOf(String) = $0.s.lastIndexOf($1)
  String substring(int) = J.substring($0.s, $1)
  String substring(int, int) = J.substring($0.s, $1, $2)
  int compareTo(StringBuilder)

class java.lang.StringBuffer : StringBuilder
  new () = new J.StringBuilder()
  new (String) = new J.StringBuilder(J.some($1, null))
`

export const LANG_LIBRARY = `
class java.lang.Object
  new () = J.plain()
  boolean equals(Object) = J.equals($0, $1)
  int hashCode() = J.hash($0)
  String toString() = J.text($0)
  Class<?> getClass() = J.nameOf($0)

class java.lang.Class<T>
  String getName() = $0
  String getSimpleName() = $0.replace(/^.*[.]/, "")

class java.lang.Comparable<T>
  int compareTo(T) = J.compare($0, $1)

class java.lang.Iterable<T>
  Iterator<T> iterator()

class java.lang.Number
  byte byteValue() = ($0.intValue() << 24 >> 24)
  short shortValue() = ($0.intValue() << 16 >> 16)
  int intValue()
  long longValue()
  float floatValue()
  double doubleValue()

class java.lang.Boolean : Comparable<Boolean>
  static Boolean TRUE = true
  static Boolean FALSE = false
  static boolean parseBoolean(String) = (J.text($1).toLowerCase() === "true")
  static Boolean valueOf(boolean) = $1
  static Boolean valueOf(String) = (J.text($1).toLowerCase() === "true")
  static String toString(boolean) = String($1)
  static int compare(boolean, boolean) = (Number($1) - Number($2))
  static boolean logicalAnd(boolean, boolean) = J.both($1, $2)
  static boolean logicalOr(boolean, boolean) = J.either($1, $2)
  static boolean logicalXor(boolean, boolean) = ($1 !== $2)
  boolean booleanValue() = $0
  int compareTo(Boolean) = J.compare($0, $1)

class java.lang.System
  static void arraycopy(Object, int, Object, int, int) = J.copyArray($1, $2, $3, $4, $5)
  static String lineSeparator() = "\\n"
${NUMBERS}${MATH}${CHARACTERS}${TEXTS}`
