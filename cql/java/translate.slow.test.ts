// Tests the parts of Java functions that are not compared with Cassandra: rejected constructs and the sandbox's limits.
// The golden file java-functions.txt covers what functions compute.
import { describe, expect, test } from "vitest"
import { parseType } from "../../data/types/type-name.ts"
import { encodeValue } from "../../data/types/type-operations.ts"
import { loadJavaParser } from "../../runtime/real/java-parser.ts"
import { loadQuickJs } from "../../runtime/real/quickjs-module.ts"
import { ScriptSandbox } from "../scripts/sandbox.ts"
import { ScriptError } from "../scripts/script-host.ts"

const type = (text: string): ReturnType<typeof parseType> => parseType(text, () => null)
function newSandbox(failTimeoutMs: number): ScriptSandbox {
  const limits = { failTimeoutMs, memoryBytes: 16 * 1024 * 1024 }
  return new ScriptSandbox({ load: loadQuickJs, loadJavaParser, nowMicros: () => 0, limits })
}
const strict = newSandbox(20)

/** Runs `body` as a function from int to int. Returns its result or the error message. */
function run(body: string, value = 1, sandbox = strict): number | string | undefined {
  try {
    const script = sandbox.compile({
      language: "java",
      calledOnNullInput: false,
      argumentNames: ["x"],
      argumentTypes: [type("int")],
      returnType: type("int"),
      body,
    })
    return script([encodeValue(type("int"), value)])?.readInt32BE(0)
  } catch (error) {
    if (error instanceof ScriptError) return error.message
    throw error
  }
}

describe("unsupported constructs are rejected by name, with their line", () => {
  test.each([
    ["return Math.abs(\nx -> x);", "Line 2: A lambda expression is not available in functions\n"],
    ["Object o = String::valueOf;\nreturn 1;", "Line 1: A method reference is not available in functions\n"],
    ["class A { }\nreturn 1;", "Line 1: A class declaration is not available in functions\n"],
    ["Object o = new Object() { };\nreturn 1;", "Line 1: An anonymous class is not available in functions\n"],
    ["assert x > 1; return 1;", "Line 1: An assert statement is not available in functions\n"],
    ["synchronized (this) { return 1; }", "Line 1: A synchronized statement is not available in functions\n"],
    ["\n\nreturn this.hashCode();", "Line 3: this is not available in functions\n"],
    [
      "return (int) System.currentTimeMillis();",
      "Line 1: The method currentTimeMillis() is undefined for the type System\n",
    ],
    ["return (int) new Date().getTime();", "Line 1: The constructor Date() is undefined\n"],
    ["return UUID.randomUUID().hashCode();", "Line 1: The method randomUUID() is undefined for the type UUID\n"],
    ["return Runtime.getRuntime().availableProcessors();", "Line 1: Runtime cannot be resolved\n"],
    [
      'return "a" == new String("a") ? 1 : 2;',
      "Line 1: == between strings is not available in functions: use equals\n",
    ],
    ["return 1", 'Line 1: Syntax error, insert ";" to complete BlockStatements\n'],
    [`return ${"(".repeat(500)}x${")".repeat(500)};`, "Line 1: The body is nested too deeply\n"],
  ])("%s", (body, message) => {
    expect(run(body)).toBe(message)
  })
})

test.each([
  ["run for ever", "while (true) { x++; }", "ran longer than 20ms"],
  [
    "catch that it was stopped",
    "while (true) { try { while (true) { x++; } } catch (Throwable e) { } finally { x = 0; } }",
    "ran longer than 20ms",
  ],
  [
    "take all memory",
    "List<long[]> all = new ArrayList<long[]>(); while (true) { all.add(new long[100000]); }",
    "InternalError: out of memory",
  ],
  [
    "take it by text",
    'String s = "ab"; while (true) { s += s + x; }',
    /^InternalError: (?:out of memory|string too long)$/,
  ],
])("a body cannot %s, and the next call still works", (_what, body, message) => {
  expect(run(body)).toEqual(typeof message === "string" ? message : expect.stringMatching(message))
  expect(run("return x + 1;", 2_147_483_647)).toBe(-2_147_483_648)
})

test("constants that keep doubling are not folded by the translator, but evaluated in the memory-limited sandbox", () => {
  const doubled = Array.from({ length: 31 }, (_, index) => `final String s${index + 1} = s${index} + s${index};`).join(
    " ",
  )
  expect(run(`final String s0 = "ab"; ${doubled} return s31.length();`)).toEqual(
    expect.stringMatching(/^(?:InternalError: (?:out of memory|string too long)|RangeError)/),
  )
  expect(run('final String a = "ab"; final String b = a + a; return (b == "abab") ? b.length() : 0;')).toBe(4)
})

test("identifiers and strings in a body cannot inject code into the sandbox", () => {
  expect(
    run(
      "int J = 1, v0 = 2, p0 = 3, undefined = 4, arguments = 5, let = 6; return J + v0 + p0 + undefined + arguments + let + x;",
      100,
    ),
  ).toBe(121)
  expect(run("return \"\\\"); throw 1; (\\u2028${x}`'\".length() + (\"\" + '\\'' + '\\n').length();")).toBe(23)
  for (const label of ["label", "in", "$a_1", "\u00e9\u00d7\u2028throw"])
    expect(run(`${label}: for (int i = 0; ; i++) { if (i > x) break ${label}; }\nreturn x;`)).toBe(1)
})

test(">> that closes two type argument lists is not a shift, and shifts stay shifts", () => {
  expect(
    run(
      'Map<String,List<Integer>> m = new HashMap<>(); Map<String,Map<String,List<Integer>>> n = null; m.put(">>", Arrays.asList(x >> 1, x >>> 1)); return m.get(">>").size() + (n == null ? 64 >> 2 : 0);',
    ),
  ).toBe(18)
})

test("CALLED ON NULL INPUT boxes the arguments and the result, which may be null", () => {
  const call = (calledOnNullInput: boolean, body: string): Buffer | null =>
    strict.compile({
      language: "java",
      calledOnNullInput,
      argumentNames: ["x"],
      argumentTypes: [type("int")],
      returnType: type("int"),
      body,
    })([encodeValue(type("int"), 7)])
  expect(call(true, "Integer y = x; return y;")?.readInt32BE(0)).toBe(7)
  expect(call(false, "Integer y = x; return y;")?.readInt32BE(0)).toBe(7)
  expect(call(true, "return null;")).toBeNull()
  expect(() => call(false, "return null;")).toThrow("Type mismatch: cannot convert from null to int")
})

describe("invalid Java is rejected quickly, however long it is", () => {
  test.each([
    ["strings that never end", '"\\'.repeat(30_000)],
    ["comments that never end", "/* ".repeat(30_000)],
    ["brackets of all kinds", "{[(<".repeat(20_000)],
  ])("%s", (_, text) => {
    const begun = process.cpuUsage()
    expect(run(`int a = 1 >> 1; ${text}`)).toMatch(/^Line 1: /)
    // This takes about 100 ms. A scan in quadratic time would take minutes.
    expect(process.cpuUsage(begun).user / 1000, "ms of CPU").toBeLessThan(3000)
  })
})

test("numbers that would take seconds to print are rejected", () => {
  const sandbox = newSandbox(60_000)
  for (const number of [
    "java.math.BigInteger.valueOf(2).pow(200000)",
    "java.math.BigInteger.valueOf(-2).pow(199999).multiply(java.math.BigInteger.valueOf(2))",
    "java.math.BigInteger.valueOf(7).pow(300000)",
    'new java.math.BigDecimal("1e200000").add(java.math.BigDecimal.ONE)',
  ]) {
    expect(run(`return ${number}.toString().length();`, 1, sandbox)).toBe(
      "java.lang.ArithmeticException: BigInteger would overflow supported range",
    )
  }
  expect(run("return java.math.BigInteger.valueOf(10).pow(60000).toString().length();", 1, sandbox)).toBe(60_001)
})

test("the length of a body is limited", () => {
  expect(run(`return 1; ${" ".repeat(100_000)}`)).toBe("Line 1: The body is longer than 100000 characters\n")
})

test.each([
  ["a*+", "*+"],
  ["[a[b]]", "["],
  ["[a&&b]", "&&"],
  ["a(?i)b", "(?i"],
  ["(?>a)", "(?>"],
])("the pattern %s is rejected, not misinterpreted", (pattern, piece) => {
  expect(run(`return "a".split("${pattern}").length;`)).toContain(
    `PatternSyntaxException: ${piece} is not available in patterns`,
  )
})

test("a pattern that backtracks without end is stopped", () => {
  expect(run('return "a".repeat(60).matches("(a*)*b") ? 1 : 0;')).toBe("ran longer than 20ms")
})
