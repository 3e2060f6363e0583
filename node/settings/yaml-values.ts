// Converts the scalars that parse-yaml.ts returns as strings, with the spellings of YAML 1.1 that Cassandra accepts.
// Each function throws an Error that names `setting` if the value has another form.

export type Section = Readonly<Record<string, unknown>>

export function isSection(value: unknown): value is Section {
  return typeof value === "object" && value !== null && !Array.isArray(value)
}

/** Returns nested settings, without those that have no value and so keep their default. */
export function sectionOf(value: unknown, setting: string): Section {
  if (!isSection(value)) throw new Error(`${setting} must be followed by indented names and values`)
  return Object.fromEntries(Object.entries(value).filter(([, each]) => each !== null))
}

export function textOf(value: unknown, setting: string): string {
  if (typeof value !== "string") throw new Error(`${setting} must be a single value`)
  return value
}

export function booleanOf(value: unknown, setting: string): boolean {
  if (typeof value === "string" && /^(true|yes|on)$/i.test(value.trim())) return true
  if (typeof value === "string" && /^(false|no|off)$/i.test(value.trim())) return false
  throw new Error(`${setting} must be true or false`)
}

/** Returns the switch `key` of a section. It is off if it is absent. */
export function isOn(section: Section, key: string, setting: string): boolean {
  return booleanOf(section[key] ?? "false", `${setting}: ${key}`)
}

/** Accepts underscores between digits, and hexadecimal, binary and (with a leading zero) octal numbers. */
export function numberOf(value: unknown, setting: string): number {
  const text = textOf(value, setting).trim()
  const digits = text.replaceAll("_", "").replace(/^0(?=[0-7]+$)/, "0o")
  if (digits === "" || !Number.isFinite(Number(digits))) throw new Error(`${setting}: ${text} is not a number`)
  return Number(digits)
}

export function integerOf(value: unknown, setting: string): number {
  const number = numberOf(value, setting)
  if (!Number.isInteger(number)) throw new Error(`${setting}: ${number} is not a whole number`)
  return number
}

/** Returns the words of a list, of a set such as `{ONE, ANY}`, or of a text with commas. */
export function listOf(value: unknown, setting: string, separator: string | RegExp = /[\s,]+/): string[] {
  const items: unknown[] = Array.isArray(value) ? value : isSection(value) ? Object.keys(value) : [value]
  return items.flatMap((item) => textOf(item ?? "", setting).split(separator)).filter((word) => word !== "")
}

/**
 * Reads a class setting: a name, or `class_name` with `parameters`. Either level may be a list of one element, as in
 * seed_provider. The packages of Cassandra and ScyllaDB are removed from the name.
 */
export function classOf(value: unknown, setting: string): { readonly name: string; readonly parameters: Section } {
  const given = unwrapped(value)
  const name = isSection(given) ? given["class_name"] : value
  if (typeof name !== "string") throw new Error(`${setting} must name a class`)
  return {
    name: name.trim().replace(/^(org\.apache\.cassandra|com\.scylladb)\.\w+\./, ""),
    parameters: parametersOf(value, setting),
  }
}

export function parametersOf(value: unknown, setting: string): Section {
  const given = unwrapped(value)
  return sectionOf((isSection(given) ? unwrapped(given["parameters"]) : null) ?? {}, `${setting}: parameters`)
}

function unwrapped(value: unknown): unknown {
  return Array.isArray(value) ? value[0] : value
}
