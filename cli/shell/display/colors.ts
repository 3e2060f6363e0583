// The ANSI colour codes that cqlsh uses.

export const COLOR = {
  red: "\x1b[0;1;31m",
  green: "\x1b[0;1;32m",
  yellow: "\x1b[0;1;33m",
  blue: "\x1b[0;1;34m",
  magenta: "\x1b[0;1;35m",
  cyan: "\x1b[0;1;36m",
  white: "\x1b[0;1;37m",
  darkMagenta: "\x1b[0;35m",
} as const

const RESET = "\x1b[0m"

/** Returns the text in one of COLOR, or unchanged if colours are off. */
export function paint(text: string, color: string, options: { readonly color: boolean }): string {
  return options.color ? color + text + RESET : text
}
