import { testGoldens } from "./goldens.ts"

testGoldens({ nodes: 1, flushAfterWrites: false })
