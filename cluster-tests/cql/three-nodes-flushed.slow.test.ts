import { testGoldens } from "./goldens.ts"

testGoldens({ nodes: 3, flushAfterWrites: true })
