// The exception classes that UDF bodies may use, each mapped to its superclass.
export const EXCEPTIONS: Readonly<Record<string, string>> = {
  "java.lang.Throwable": "java.lang.Object",
  "java.lang.Error": "java.lang.Throwable",
  "java.lang.OutOfMemoryError": "java.lang.Error",
  "java.lang.Exception": "java.lang.Throwable",
  "java.lang.CloneNotSupportedException": "java.lang.Exception",
  "java.lang.RuntimeException": "java.lang.Exception",
  "java.lang.ArithmeticException": "java.lang.RuntimeException",
  "java.lang.ArrayStoreException": "java.lang.RuntimeException",
  "java.lang.ClassCastException": "java.lang.RuntimeException",
  "java.lang.IllegalArgumentException": "java.lang.RuntimeException",
  "java.lang.NumberFormatException": "java.lang.IllegalArgumentException",
  "java.lang.IllegalStateException": "java.lang.RuntimeException",
  "java.lang.IndexOutOfBoundsException": "java.lang.RuntimeException",
  "java.lang.ArrayIndexOutOfBoundsException": "java.lang.IndexOutOfBoundsException",
  "java.lang.StringIndexOutOfBoundsException": "java.lang.IndexOutOfBoundsException",
  "java.lang.NegativeArraySizeException": "java.lang.RuntimeException",
  "java.lang.NullPointerException": "java.lang.RuntimeException",
  "java.lang.UnsupportedOperationException": "java.lang.RuntimeException",
  "java.util.ConcurrentModificationException": "java.lang.RuntimeException",
  "java.util.NoSuchElementException": "java.lang.RuntimeException",
  "java.util.IllegalFormatException": "java.lang.IllegalArgumentException",
  "java.util.MissingFormatArgumentException": "java.util.IllegalFormatException",
  "java.util.UnknownFormatConversionException": "java.util.IllegalFormatException",
  "java.util.IllegalFormatConversionException": "java.util.IllegalFormatException",
  "java.util.regex.PatternSyntaxException": "java.lang.IllegalArgumentException",
  "java.nio.BufferOverflowException": "java.lang.RuntimeException",
  "java.nio.BufferUnderflowException": "java.lang.RuntimeException",
  "java.nio.ReadOnlyBufferException": "java.lang.UnsupportedOperationException",
  "org.apache.cassandra.cql3.functions.types.exceptions.DriverException": "java.lang.RuntimeException",
  "org.apache.cassandra.cql3.functions.types.exceptions.InvalidTypeException":
    "org.apache.cassandra.cql3.functions.types.exceptions.DriverException",
  "org.apache.cassandra.cql3.functions.types.exceptions.CodecNotFoundException":
    "org.apache.cassandra.cql3.functions.types.exceptions.DriverException",
}

/**
 * The roots of the unchecked exceptions. Any other exception is checked, so a body that throws it must also catch it.
 */
export const UNCHECKED: readonly string[] = ["java.lang.RuntimeException", "java.lang.Error"]

const CONSTRUCTORS = (name: string): string =>
  [
    `  new () = J.thrown("${name}")`,
    `  new (String) = J.thrown("${name}", $1)`,
    `  new (String, Throwable) = J.thrown("${name}", $1, $2)`,
    `  new (Throwable) = J.causedBy("${name}", $1)`,
  ].join("\n")

/** The exception classes as declarations for the class table (class-table.ts). */
export const EXCEPTION_CLASSES = Object.entries(EXCEPTIONS)
  .map(([name, parent]) => {
    const members =
      name === "java.lang.Throwable"
        ? "\n  String getMessage()\n  String getLocalizedMessage() = $0.getMessage()\n  Throwable getCause()"
        : ""
    return `class ${name} : ${parent.replace(/^(?:[a-z]\w*\.)+/, "")}\n${CONSTRUCTORS(name)}${members}\n`
  })
  .join("")
