// The arguments that several nodetool commands share.
import { Argument } from "commander"

/** An argument in commander's syntax, such as `[keyspace]`, and its help text. */
export type ArgumentHelp = readonly [syntax: string, description: string]

export const KEYSPACE: ArgumentHelp = ["<keyspace>", "name of the keyspace"]
export const TABLE: ArgumentHelp = ["<table>", "name of the table"]
export const ANY_KEYSPACE: ArgumentHelp = ["[keyspace]", "only this keyspace (default: all that users created)"]
export const ANY_TABLES: ArgumentHelp = ["[tables...]", "only these tables or views of it (default: all)"]
export const OWNERSHIP_KEYSPACE: ArgumentHelp = [
  "[keyspace]",
  "compute ownership for this keyspace; without it, ownership is shown only if all user keyspaces have the same replication",
]

export function argumentOf([syntax, description]: ArgumentHelp): Argument {
  return new Argument(syntax, description)
}
