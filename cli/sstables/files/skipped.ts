// Accounts for every file below the import's path. A file is used, or skipped for a stated reason, or else it is reported
// as unknown. No step of the import can therefore leave a file out silently.
import { dirname } from "node:path"
import type { FileTree, SourceFile } from "./file-tree.ts"

export class Skipped {
  readonly #tree: FileTree
  readonly #unknown: Set<SourceFile>
  readonly #namesByReason = new Map<string, Set<string>>()

  constructor(tree: FileTree) {
    this.#tree = tree
    this.#unknown = new Set(tree.files)
  }

  markUsed(files: Iterable<SourceFile>): void {
    for (const file of files) this.#unknown.delete(file)
  }

  /** `what` follows the word "skipped" in the note. `name` is a path, or the name of what the files belong to. */
  add(what: string, name: string, files: Iterable<SourceFile> = []): void {
    const { root } = this.#tree
    const names = this.#namesByReason.get(what) ?? new Set()
    this.#namesByReason.set(what, names.add(name.startsWith(`${root}/`) ? name.slice(root.length + 1) : name))
    for (const file of files) this.#unknown.delete(file)
  }

  /** Returns one note for each reason. A folder that has only unknown files is named in their place. */
  notes(): string[] {
    const known = new Set([this.#tree.root])
    for (const file of this.#tree.files)
      if (!this.#unknown.has(file))
        for (let path = dirname(file.path); !known.has(path) && path !== dirname(path); path = dirname(path))
          known.add(path)
    for (const { path } of this.#unknown) {
      let name = path
      while (!known.has(dirname(name)) && name !== dirname(name)) name = dirname(name)
      this.add("files and folders that are not SSTables (archives are not unpacked)", name === path ? name : `${name}/`)
    }
    return Array.from(this.#namesByReason, ([what, names]) => `skipped ${what}: ${[...names].join(", ")}`)
  }
}
