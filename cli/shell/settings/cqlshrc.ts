import { existsSync } from "node:fs"
import { type IniFile, expandHome, readIniFile } from "./ini-file.ts"

/** The user's settings file. A value of the wrong type is an error that names the file and the setting. */
export class Cqlshrc {
  readonly path: string
  readonly sections: IniFile

  constructor(requestedPath: string | undefined, warn: (text: string) => void) {
    const [standard, old] = [expandHome("~/.cassandra/cqlshrc"), expandHome("~/.cqlshrc")]
    this.path = !existsSync(standard) && existsSync(old) ? old : standard
    if (requestedPath !== undefined) {
      const path = expandHome(requestedPath)
      if (existsSync(path)) this.path = path
      else warn(`\nWarning: Specified cqlshrc location \`${path}\` does not exist.  Using \`${this.path}\` instead.\n`)
    }
    this.sections = readIniFile(this.path)
  }

  /** An empty value counts as absent. */
  text(section: string, key: string): string | undefined {
    return this.sections[section]?.[key] || undefined
  }

  boolean(section: string, key: string): boolean | undefined {
    const text = this.text(section, key)
    if (text === undefined) return undefined
    if (/^(1|yes|true|on)$/i.test(text)) return true
    if (/^(0|no|false|off)$/i.test(text)) return false
    throw new Error(`${this.path}: [${section}] ${key} must be true or false, not '${text}'`)
  }

  number(section: string, key: string): number | undefined {
    const text = this.text(section, key)
    if (text === undefined) return undefined
    if (/^\d+(\.\d*)?$/.test(text)) return Number(text)
    throw new Error(`${this.path}: [${section}] ${key} must be a number, not '${text}'`)
  }
}
