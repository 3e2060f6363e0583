// Prints the test files that .ci/run leaves out in the sample SAMPLE, one to a line.
import { FILES, ROOT } from "../checks/repository.ts"
import { recentlyChanged } from "./recent-changes.ts"
import { leftOut } from "./rotation.ts"
import { SAMPLE } from "./sample.ts"

for (const file of leftOut(FILES, SAMPLE, recentlyChanged(ROOT))) console.log(file)
