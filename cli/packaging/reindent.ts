// Reformats the compiled modules of a directory with tab indentation. The compiler's four spaces per level make up
// about a tenth of their size. Names and line structure stay, so stack traces remain readable.
//
//   node reindent.ts DIRECTORY
import { globSync, readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { minifySync } from "rolldown/utils"

const [directory = "dist"] = process.argv.slice(2)
for (const name of globSync("**/*.js", { cwd: directory })) {
  const path = join(directory, name)
  const options = { module: true, compress: false, mangle: false, codegen: { removeWhitespace: false } }
  const { code, errors } = minifySync(path, readFileSync(path, "utf8"), options)
  if (errors.length > 0) throw new Error(`${path}: ${errors[0]?.message}`)
  writeFileSync(path, code)
}
