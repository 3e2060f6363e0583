/** HTML that is safe to insert as it is. Only `markup` creates it. */
export interface Markup {
  readonly source: string
}

type Part = string | number | Markup | readonly Part[]

/** A template tag that escapes every inserted string, for element content and for quoted attributes. */
export function markup(literals: TemplateStringsArray, ...parts: readonly Part[]): Markup {
  return { source: literals.map((literal, index) => literal + sourceOf(parts[index] ?? "")).join("") }
}

function sourceOf(part: Part): string {
  if (typeof part === "object") return "source" in part ? part.source : part.map(sourceOf).join("")
  return String(part).replaceAll(/[&<>"']/g, (character) => `&#${character.codePointAt(0)};`)
}
