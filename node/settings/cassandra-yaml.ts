// Implements `belvedere node --config cassandra.yaml` by translating the supported settings into command-line
// arguments. They are placed before the user's own arguments, which therefore override them.
//
// Users mount complete files written for Cassandra or ScyllaDB into containers, so a setting without effect does not
// prevent the node from starting. An invalid value does, and so does a protection that the node cannot provide
// (yaml-security.ts).
import { dirname } from "node:path"
import { pushAll } from "../../data/arrays.ts"
import { ownValue } from "../../data/own-value.ts"
import { parseYaml } from "./parse-yaml.ts"
import { assertDecoded, readSettingsFile } from "./settings-file.ts"
import { snitchArgs } from "./snitch.ts"
import type { Convert } from "./yaml-converters.ts"
import { KNOWN_NAMES } from "./yaml-known-names.ts"
import { toCurrentSetting } from "./yaml-old-names.ts"
import { SECURITY_SETTINGS } from "./yaml-security.ts"
import { SETTINGS } from "./yaml-settings.ts"
import { type Section, classOf, isSection } from "./yaml-values.ts"

export interface YamlArgs {
  readonly args: readonly string[]
  /** The names of the settings that have no effect. */
  readonly ignored: readonly string[]
  /** Messages that each get a line in the log. */
  readonly warnings: readonly string[]
}

interface Setting {
  readonly nameInFile: string
  readonly value: unknown
}

type Warn = (message: string) => void

const CONVERTERS: Readonly<Record<string, Convert>> = { ...SETTINGS, ...SECURITY_SETTINGS }
/** The switches of security sections. At the top level, they have lost their indentation. */
const NESTED_SWITCHES = ["enabled", "internode_encryption", "require_client_auth", "require_endpoint_verification"]

/**
 * Reads a cassandra.yaml as command-line arguments. `commandLine` has the user's own arguments. Throws an Error that
 * names the file and the invalid setting.
 */
export function readCassandraYaml(path: string, commandLine: readonly string[] = []): YamlArgs {
  const args: string[] = []
  const ignored: string[] = []
  const unknown: string[] = []
  const warnings: string[] = []
  const warn: Warn = (message) => void warnings.push(`${path}: ${message}`)
  try {
    const settings = byCurrentName(readTopLevel(path, warn), warn)
    const file = Object.fromEntries([...settings].map(([name, { value }]) => [name, value]))
    for (const [name, { nameInFile: setting, value }] of settings) {
      const convert = ownValue(CONVERTERS, name)
      const ignore = (): void => void ignored.push(setting)
      if (convert !== undefined) pushAll(args, convert(value, { setting, file, warn, ignore }))
      else if (KNOWN_NAMES.has(name)) ignore()
      else unknown.push(name)
    }
    for (const name of unknown) refuseIfMeantForSecurity(name)
    if (unknown.length > 0) warn(`ignoring unknown settings: ${unknown.join(", ")}`)
    const snitchClass = lastValue(commandLine, "--endpoint-snitch") ?? file["endpoint_snitch"]
    const snitch = snitchClass === undefined ? null : classOf(snitchClass, "endpoint_snitch").name
    const address = broadcastAddressOf([...args, ...commandLine])
    pushAll(args, snitchArgs({ snitch, directory: dirname(path), address, warn }))
  } catch (error) {
    throw new Error(`${path}: ${(error as Error).message}`)
  }
  return { args, ignored: [...ignored, ...unknown], warnings }
}

/** Returns the settings of the file. As in Cassandra, `section.key: value` sets one key of a section. */
function readTopLevel(path: string, warn: Warn): Map<string, unknown> {
  const parsed = parseYaml(readSettingsFile(path), (name) => {
    if (Object.hasOwn(SECURITY_SETTINGS, name)) warn(`${name} is repeated; only the last one counts`)
  })
  if (parsed !== null && !isSection(parsed)) throw new Error("expected names and values, as in `num_tokens: 16`")
  const settings = new Map<string, unknown>()
  for (const [key, value] of Object.entries(parsed ?? {})) {
    assertDecoded(key, value)
    // Text that is copied from a web page may be indented with no-break spaces, which YAML takes for part of the name.
    if (/[^\x20-\x7e]/.test(key))
      throw new Error(`the name ${key.trim()} contains a character that is not ASCII, such as a no-break space`)
    const [name = "", ...keys] = key.split(".")
    settings.set(name, withNested(settings.get(name), keys, value))
  }
  return settings
}

function withNested(before: unknown, [key, ...rest]: readonly string[], value: unknown): unknown {
  const section: Section = isSection(before) ? before : {}
  if (key === undefined)
    return isSection(before) && (value === null || isSection(value)) ? { ...before, ...value } : value
  return { ...section, [key]: withNested(ownValue(section, key), rest, value) }
}

/** Renames old settings, and drops those without a value, which means the default. */
function byCurrentName(given: ReadonlyMap<string, unknown>, warn: Warn): Map<string, Setting> {
  const settings = new Map<string, Setting>()
  for (const [nameInFile, valueInFile] of given) {
    if (valueInFile === null || valueInFile === "") continue
    const [name, value] = toCurrentSetting(nameInFile, valueInFile, (each) => Object.hasOwn(CONVERTERS, each))
    if (value === null) continue
    const earlier = settings.get(name)
    if (earlier !== undefined) warn(`${nameInFile} overrides ${earlier.nameInFile}, another name of the same setting`)
    settings.set(name, { nameInFile, value })
  }
  return settings
}

/** Throws if an unknown name looks like a mistyped security setting. */
function refuseIfMeantForSecurity(name: string): void {
  if (NESTED_SWITCHES.includes(name)) throw new Error(`${name} belongs to a section and must be indented`)
  const typed = name.toLowerCase().replaceAll("-", "_")
  const meant = Object.keys(SECURITY_SETTINGS).find((known) => differsSlightly(typed, known))
  if (meant !== undefined) throw new Error(`unknown setting ${name}; did you mean ${meant}?`)
}

/** Whether two names are equal except for a run of at most two characters in each. */
function differsSlightly(a: string, b: string): boolean {
  const shorter = Math.min(a.length, b.length)
  let prefix = 0
  while (prefix < shorter && a[prefix] === b[prefix]) prefix++
  let suffix = 0
  while (prefix + suffix < shorter && a.at(-1 - suffix) === b.at(-1 - suffix)) suffix++
  return Math.max(a.length, b.length) - prefix - suffix <= 2
}

function broadcastAddressOf(args: readonly string[]): string {
  return lastValue(args, "--broadcast-address") ?? lastValue(args, "--address") ?? "127.0.0.1"
}

function lastValue(args: readonly string[], option: string): string | undefined {
  const words = args.flatMap((arg) => (/^--[\w-]+=/.test(arg) ? arg.split("=") : [arg]))
  return words.includes(option) ? words[words.lastIndexOf(option) + 1] : undefined
}
