// What Java bodies stand on in the sandbox: a JavaScript text that gives `make`, which wraps a body for the host. `J` is what
// translated code calls; bodies cannot name it, nor reach anything else that translate.ts does not write down.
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
