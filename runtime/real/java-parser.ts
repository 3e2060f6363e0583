// Loads the Java grammar synchronously when the first Java user-defined function is created. It is loaded lazily
// because @lezer/java has 50 kB of tables and takes about 20 ms.
import { createRequire } from "node:module"

/** Returns the package's parser. The caller supplies its type, which is not checked. */
export function loadJavaParser<T>(): T {
  const { parser } = createRequire(import.meta.url)("@lezer/java") as { readonly parser: T }
  return parser
}
