// Prints the rows of generated views, one JSON object to a line, for comparing two checkouts:
//
//   node cluster-tests/view-compiler/dump-results.ts 17 100-199
import { resultsOf } from "./results.ts"

const indexes = process.argv.slice(2).flatMap((text) => {
  const [first = NaN, last = first] = text.split("-").map(Number)
  return Array.from({ length: last - first + 1 }, (_, at) => first + at)
})
if (indexes.length === 0) throw new Error("Usage: dump-results.ts INDEX-OR-RANGE...")
for await (const result of resultsOf(indexes)) console.log(JSON.stringify(result))
