// Lists the scripts, binaries and entry points of package.json, their exports, and the members of the exported types,
// for the public surface test.
import { readFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { parseSync } from "rolldown/utils"

const ROOT = dirname(dirname(import.meta.dirname))
/** Files whose exported types reach users through an entry point. */
const TYPE_FILES = [
  ["belvedere", "simulation/public-types.ts"],
  ["belvedere", "simulation/embedded/subscribe.ts"],
  ["belvedere/cdc", "node/cdc/change.ts"],
] as const

interface SyntaxNode {
  readonly type?: string
  readonly id?: { readonly name: string }
  readonly key?: { readonly name?: string }
  readonly declaration?: SyntaxNode | null
}

export async function packageLines(): Promise<string[]> {
  const manifest = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as Record<"scripts" | "bin", object> & {
    exports: Record<string, { default?: string }>
  }
  const lines = (["scripts", "bin", "exports"] as const).flatMap((field) =>
    Object.keys(manifest[field]).map((name) => `package.json ${field} ${name}`),
  )
  for (const [path, target] of Object.entries(manifest.exports)) {
    if (target.default === undefined) continue
    const module = join("belvedere", path)
    const source = target.default.replace("./dist/", "").replace(/\.js$/, ".ts")
    const values = Object.keys((await import(join(ROOT, source))) as object)
    lines.push(...values.map((name) => `export ${module} ${name}`), ...typeLines(module, source))
  }
  return [...lines, ...TYPE_FILES.flatMap(([module, file]) => typeLines(module, file))]
}

function typeLines(module: string, file: string): string[] {
  const { body } = parseSync(file, readFileSync(join(ROOT, file), "utf8")).program
  return (body as SyntaxNode[]).flatMap(({ declaration }) => {
    if (declaration?.type !== "TSInterfaceDeclaration" && declaration?.type !== "TSTypeAliasDeclaration") return []
    const line = `export ${module} type ${declaration.id!.name}`
    return [line, ...membersOf(declaration).map((member) => `${line}.${member}`)]
  })
}

function membersOf(node: unknown): string[] {
  if (typeof node !== "object" || node === null) return []
  const { type, key } = node as SyntaxNode
  const nested = Object.values(node).flatMap(membersOf)
  if ((type !== "TSPropertySignature" && type !== "TSMethodSignature") || key?.name === undefined) return nested
  return [key.name, ...nested.map((member) => `${key.name}.${member}`)]
}
