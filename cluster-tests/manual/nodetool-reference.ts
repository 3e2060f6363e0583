// Tabulates the JSON of nodetool's reports, from the shapes that operations/nodetool.processes.test.ts keeps current.
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { table } from "./markdown.ts"

const FORMS = join(import.meta.dirname, "../operations/testdata/nodetool-forms.json")
/** The recorded reports use these names of a keyspace and a table as keys. */
const PLACEHOLDERS: Readonly<Record<string, string>> = { ks: "KEYSPACE", t: "TABLE" }
const HISTOGRAM = "{min, mean, p50, p75, p95, p98, p99, p999, max}"

/** Returns the paragraphs of the page. */
export function nodetoolReference(): string[] {
  const forms = JSON.parse(readFileSync(FORMS, "utf8")) as Record<string, unknown>
  const rows = Object.entries(forms).map(([command, form]) => [
    `\`${command.split(" ")[0]}\``,
    `\`${shapeOf(form).replaceAll(HISTOGRAM, "HISTOGRAM")}\``,
  ])
  return [
    ...table(
      ["Command", "Fields"],
      rows.toSorted(([a = ""], [b = ""]) => a.localeCompare(b, "en")),
    ),
    `\`HISTOGRAM\` stands for \`${HISTOGRAM}\`.`,
  ]
}

/** Returns "" for a number, string or boolean. */
function shapeOf(form: unknown): string {
  if (Array.isArray(form)) return `[${shapeOf(form[0])}]`
  if (typeof form !== "object" || form === null) return ""
  const fields = Object.entries(form).map(([name, part]) =>
    [PLACEHOLDERS[name] ?? name, shapeOf(part)].filter((text) => text !== "").join(": "),
  )
  return `{${fields.join(", ")}}`
}
