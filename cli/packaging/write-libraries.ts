// Copies the libraries that runtime/pure.ts loads on first use into a build, minified and with their licences. As
// dependencies, they would take up nearly a tenth of an installation.
//
//   node write-libraries.ts DIRECTORY
import assert from "node:assert"
import { copyFileSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs"
import { createRequire } from "node:module"
import { join } from "node:path"
import { minifySync } from "rolldown/utils"

/** Each resolves to one file that imports nothing. */
const SPECIFIERS = ["re2js", "snowball-stemmers", "stopwords-json/stopwords-all.json"]

const [directory = "dist"] = process.argv.slice(2)
const loaderPath = join(directory, "runtime/pure.js")
let loader = readFileSync(loaderPath, "utf8")
for (const specifier of SPECIFIERS) {
  const [name = "", file = "index.cjs"] = specifier.split("/")
  const [source, target] = [join("node_modules", name), join(directory, "libraries", name)]
  mkdirSync(target, { recursive: true })
  writeFileSync(join(target, file), minified(createRequire(import.meta.url).resolve(specifier)))
  const notice = readdirSync(source).find((each) => /^licen[cs]e/i.test(each)) ?? "README.md"
  for (const each of [notice, "package.json"]) copyFileSync(join(source, each), join(target, `${each}.txt`))
  assert(loader.includes(`"${specifier}"`), `${loaderPath} loads ${specifier}`)
  loader = loader.replace(`"${specifier}"`, `"../libraries/${name}/${file}"`)
}
writeFileSync(loaderPath, loader)

function minified(path: string): string {
  const text = readFileSync(path, "utf8")
  if (path.endsWith(".json")) return text
  const { code, errors } = minifySync(path, text, { compress: false })
  if (errors.length > 0) throw new Error(`${path}: ${errors[0]?.message}`)
  return code
}
