// Describes the options of `belvedere node` in Markdown, each with the settings of cassandra.yaml that set it. Those are
// found by their names, and by running every setting's converter on sample values.
import { GUARDRAIL_SETTINGS } from "../../coordinator/guardrails/guardrail-settings.ts"
import { AUDIT_LISTS } from "../../node/settings/audit-filter.ts"
import type { Convert } from "../../node/settings/yaml-converters.ts"
import { POLICY_SETTINGS, SECURITY_SETTINGS } from "../../node/settings/yaml-security.ts"
import { SETTINGS } from "../../node/settings/yaml-settings.ts"
import { commandParsers } from "../surface/commands.ts"
import { optionText, optionsOf, table } from "./command-reference.ts"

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
  const { program } = await commandParsers()
  const options = optionsOf(program.commands.find((command) => command.name() === "node")!)
  const samples = [...SAMPLES, ...options.flatMap(({ argChoices = [] }) => argChoices)]
  const settings = Object.entries({ ...SETTINGS, ...SECURITY_SETTINGS, ...POLICY_SETTINGS })
    .filter(([name]) => !GUARDRAIL_SETTINGS.some((guardrail) => guardrail === name))
    .map(([name, convert]) => {
      const named = options.find(({ long }) => long === (INDIRECT[name] ?? `--${name.replaceAll("_", "-")}`))
      const flags = named ? [named.long] : []
      const converted = name in INDIRECT ? [] : samples.flatMap((value) => argumentsOf(name, convert, value))
      return { name: `\`${name}\``, flags: [...flags, ...converted] }
    })
  const rows = options.map((option) => {
    if (DEPENDS_ON_MEMORY.includes(option.long!))
      option.defaultValueDescription = "[by the machine's memory](../operations/capacity.md#memory)"
    const names = settings.filter(({ flags }) => flags.includes(option.long)).map(({ name }) => name)
    return [[`\`${option.flags}\``, ...names].join(", "), optionText(option)]
  })
  return [
    ...table(["Option and settings", "Meaning"], rows),
    "## Settings without an option",
    "These modify another setting, or are read only so that the node can report a value that it does not follow:",
    settings.flatMap(({ name, flags }) => (flags.length === 0 ? [name] : [])).join(",\n"),
  ]
}

function argumentsOf(setting: string, convert: Convert, value: unknown): readonly string[] {
  try {
    return convert(value, { setting, file: {}, warn() {}, block() {}, ignore() {} })
  } catch {
    return []
  }
}
