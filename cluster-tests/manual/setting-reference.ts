// Describes the options of `belvedere node` in Markdown, each with the settings of cassandra.yaml that set it. Those are
// found by their names, and by running every setting's converter on sample values.
import type { Option } from "commander"
import { guardrailDescription } from "../../coordinator/guardrails/guardrail-descriptions.ts"
import { GUARDRAIL_SETTINGS } from "../../coordinator/guardrails/guardrail-settings.ts"
import { AUDIT_LISTS } from "../../node/settings/audit-filter.ts"
import type { Convert } from "../../node/settings/yaml-converters.ts"
import { KNOWN_NAMES } from "../../node/settings/yaml-known-names.ts"
import { RENAMED, toCurrentSetting } from "../../node/settings/yaml-old-names.ts"
import { POLICY_SETTINGS, SECURITY_SETTINGS } from "../../node/settings/yaml-security.ts"
import { SETTINGS } from "../../node/settings/yaml-settings.ts"
import { commandParsers } from "../surface/commands.ts"
import { optionText } from "./command-reference.ts"
import { codeList, escaped, table, textBlock } from "./markdown.ts"

interface Setting {
  readonly name: string
  /** The options that it sets. */
  readonly flags: readonly (string | undefined)[]
  readonly description: string
}

const CONVERTERS: Readonly<Record<string, Convert>> = { ...SETTINGS, ...SECURITY_SETTINGS, ...POLICY_SETTINGS }
const DEPENDS_ON_MEMORY = ["--memtable-space", "--file-cache-size", "--vector-cache-size"]
const SAMPLES: readonly unknown[] = [
  ..."true false 16 10s 64MiB PasswordAuthenticator CassandraAuthorizer CassandraNetworkAuthorizer".split(" "),
  { class_name: "CassandraCIDRAuthorizer", parameters: { cidr_checks_for_superusers: "true", seeds: "a" } },
  { enabled: "true" },
  Object.fromEntries(AUDIT_LISTS.map(({ setting }) => [setting, "a"])),
]
/** No sample reveals these, because they depend on the machine. */
const INDIRECT: Readonly<Record<string, string>> = {
  listen_interface: "--address",
  rpc_interface: "--native-address",
}

/** Returns the paragraphs of the page. */
export async function settingReference(): Promise<string[]> {
  const options = await nodeOptions()
  const visible = options.filter(({ hidden }) => !hidden)
  const settings = settingsOf(visible)
  const rows = visible.map((option) => {
    if (DEPENDS_ON_MEMORY.includes(option.long!))
      option.defaultValueDescription = "[by the machine's memory](../operations/capacity.md#memory)"
    const names = settings.filter(({ flags }) => flags.includes(option.long)).map(({ name }) => name)
    return [codeList([option.flags, ...names]), optionText(option)]
  })
  const others = settings.filter(({ flags }) => flags.length === 0)
  const guardrails = [...Map.groupBy(GUARDRAIL_SETTINGS, (name) => guardrailDescription(name) ?? "")]
  return [
    ...table(["Option and settings", "Meaning"], rows),
    "## Settings without an option",
    "These modify another setting, or are read only so that the node can report a value that it does not follow.",
    ...table(
      ["Setting", "Meaning"],
      others.map(({ name, description }) => [`\`${name}\``, escaped(description)]),
    ),
    "## Guardrails",
    "Set these in the file, or with `--guardrail`. A request beyond a `_warn_threshold` gets a warning, and one beyond a\n" +
      "`_fail_threshold` is rejected. A feature is rejected if `_enabled` is `false`, and gets a warning if `_warned` is\n" +
      "`true`. [Guardrails](guardrails.md) says to which clients they apply.",
    ...table(
      ["Settings", "What they check"],
      guardrails.map(([description, names]) => [codeList(names), description]),
    ),
    ...otherNames(),
    "## Internal options",
    "Belvedere's own commands and its image pass these to a node. `--help` does not list them.",
    ...table(
      ["Option", "Meaning"],
      options.filter(({ hidden }) => hidden).map((option) => [`\`${option.flags}\``, optionText(option)]),
    ),
  ]
}

/** Returns the settings that have neither an option nor a description. */
export async function undescribedSettings(): Promise<string[]> {
  const settings = settingsOf((await nodeOptions()).filter(({ hidden }) => !hidden))
  return [
    ...settings.flatMap(({ name, flags, description }) => (flags.length === 0 && description === "" ? name : [])),
    ...GUARDRAIL_SETTINGS.filter((name) => !guardrailDescription(name)),
  ]
}

async function nodeOptions(): Promise<readonly Option[]> {
  return (await commandParsers()).program.commands.find((command) => command.name() === "node")!.options
}

function settingsOf(options: readonly Option[]): Setting[] {
  const samples = [...SAMPLES, ...options.flatMap(({ argChoices = [] }) => argChoices)]
  return Object.entries(CONVERTERS)
    .filter(([name]) => !GUARDRAIL_SETTINGS.includes(name))
    .map(([name, convert]) => {
      const named = INDIRECT[name] ?? `--${name.replaceAll("_", "-")}`
      const converted = name in INDIRECT ? [] : samples.flatMap((value) => argumentsOf(name, convert, value))
      const flags = options.map(({ long }) => long).filter((long) => long === named || converted.includes(long!))
      return { name, flags, description: convert.description ?? "" }
    })
}

function argumentsOf(setting: string, convert: Convert, value: unknown): readonly string[] {
  try {
    return convert(value, { setting, file: {}, warn() {}, ignore() {} })
  } catch {
    return []
  }
}

function otherNames(): string[] {
  const isRead = (name: string): boolean => Object.hasOwn(CONVERTERS, name)
  const names = [...new Set([...KNOWN_NAMES, ...Object.keys(RENAMED)])].filter((name) => !isRead(name)).toSorted()
  const currentOf = (name: string): string => toCurrentSetting(name, "1", isRead)[0]
  const former = names.filter((name) => isRead(currentOf(name)))
  const ignored = names.filter((name) => !former.includes(name))
  const withUnit = former.filter((name) => name.replace(/_(in_(ms|kb|mb)|mb_per_sec)$/, "") === currentOf(name))
  const renamed = former.filter((name) => !withUnit.includes(name))
  return [
    "## Former names",
    "The file may use the names from before Cassandra 4.1, which ScyllaDB still has. A name with a unit takes a plain\n" +
      "number. These names are the current ones with a unit appended:",
    nameBlock(withUnit),
    "The other names have changed more. The two `_count_warn_threshold` settings include Cassandra's 5 system keyspaces\n" +
      "and 48 system tables.",
    ...table(
      ["Name", "Current name"],
      renamed.map((name) => [`\`${name}\``, `\`${currentOf(name)}\``]),
    ),
    "## Settings without effect",
    "The node accepts these settings of Cassandra and ScyllaDB, and ignores them. It warns about any other name.",
    nameBlock(ignored),
  ]
}

function nameBlock(names: readonly string[]): string {
  return textBlock(
    names
      .join(" ")
      .replaceAll(/(.{1,120})(?: |$)/g, "$1\n")
      .trimEnd(),
  )
}
