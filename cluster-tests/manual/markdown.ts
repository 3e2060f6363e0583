// The building blocks of the generated pages.

/** Returns one paragraph, or none if there are no rows. */
export function table(header: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`.replaceAll("|  |", "| |")
  return rows.length === 0 ? [] : [[line(header), `${"|---".repeat(header.length)}|`, ...rows.map(line)].join("\n")]
}

/** Converts plain text, such as that of --help, to one line of Markdown. */
export function escaped(text: string): string {
  return text.replaceAll(/[<*$\\]/g, "\\$&").replaceAll(/\s+/g, " ")
}

export function codeList(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(", ")
}

export function textBlock(text: string): string {
  return `\`\`\`text\n${text}\n\`\`\``
}
