// The runtime library for Java UDF bodies, as JavaScript source that is evaluated in the sandbox. It evaluates to
// `make`, which wraps a translated body so that the host can call it. Translated code calls the helpers on the object
// `J`. A Java body cannot refer to `J`, or reach anything else that translate.ts does not emit.
import { CASSANDRA_RUNTIME } from "./runtime-cassandra.ts"
import { COLLECTIONS_RUNTIME } from "./runtime-collections.ts"
import { DECIMALS_RUNTIME } from "./runtime-decimals.ts"
import { PATTERNS_RUNTIME } from "./runtime-patterns.ts"
import { TEXT_RUNTIME } from "./runtime-text.ts"
import { VALUES_RUNTIME } from "./runtime-values.ts"

export const JAVA_RUNTIME = [
  `(() => {"use strict"; const J = {}`,
  VALUES_RUNTIME,
  TEXT_RUNTIME,
  PATTERNS_RUNTIME,
  COLLECTIONS_RUNTIME,
  DECIMALS_RUNTIME,
  CASSANDRA_RUNTIME,
  "Object.freeze(J); return J.make })()",
].join("\n")
