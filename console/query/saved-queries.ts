// The list of named queries. Each is its own item in the browser's storage, so two tabs never overwrite each other's.
import { type Row, keyedList, make, makeForm, openDialog, setText } from "../frame/dom.ts"
import { withoutPasswordStatements } from "./password-statements.ts"
import { type StoredQuery, decodeQuery, encodeQuery } from "./stored-query.ts"

interface EditorActions {
  current(): StoredQuery
  open(query: StoredQuery): void
}

type NamedQuery = StoredQuery & { readonly name: string }

const PREFIX = "belvedere.query."

export class SavedQueries {
  readonly element: HTMLElement
  readonly #editor: EditorActions
  readonly #show: (queries: readonly NamedQuery[]) => void

  constructor(editor: EditorActions) {
    this.#editor = editor
    const list = make("ul")
    const save = make("button", { class: "small", click: () => this.#askName() }, "Save")
    const heading = make("div", { class: "heading" }, make("h2", {}, "Saved queries"), save)
    this.element = make("section", { id: "saved", "aria-label": "Saved queries", tabindex: -1 }, heading, list)
    this.#show = keyedList(
      list,
      (query) => JSON.stringify(query),
      (query) => this.#rowOf(query),
    )
    this.#show(readAll())
    addEventListener("storage", () => this.#show(readAll()))
  }

  #rowOf(query: NamedQuery): Row<NamedQuery> {
    const open = make("button", { title: query.text, click: () => this.#editor.open(query) }, query.name)
    const remove = make("button", { "aria-label": `Delete ${query.name}`, click: () => this.#askDelete(query) }, "×")
    return { element: make("li", {}, open, remove), update: () => undefined }
  }

  #askName(): void {
    const query = this.#editor.current()
    const refusal = refusalOf(query.text)
    const message = make("p", { class: "note error", role: "alert" }, refusal)
    const submit = make("button", { class: "primary", disabled: refusal !== "" }, "Save")
    const name = make("input", {
      required: true,
      pattern: ".*\\S.*",
      maxlength: 100,
      autofocus: true,
    })
    name.addEventListener("input", () => {
      setText(submit, "Save")
      setText(message, "")
    })
    const save = (): void => {
      const key = PREFIX + name.value.trim()
      try {
        if (localStorage.getItem(key) !== null && submit.textContent !== "Replace") {
          setText(submit, "Replace")
          return setText(message, "A saved query already has this name.")
        }
        localStorage.setItem(key, encodeQuery(query))
      } catch {
        return setText(message, "Nothing was saved: the browser's storage is full or disabled.")
      }
      dialog.close()
      this.#show(readAll())
    }
    const fields = [make("pre", {}, query.text), make("label", { hidden: submit.disabled }, "Name", name), message]
    const dialog = openDialog("Save query", makeForm({}, save, ...fields, actions(submit)))
  }

  #askDelete({ name, text }: NamedQuery): void {
    const click = (): void => {
      localStorage.removeItem(PREFIX + name)
      dialog.close()
      this.#show(readAll())
    }
    const confirm = make("button", { class: "danger", click }, "Delete")
    const dialog = openDialog(`Delete ${name}?`, make("pre", {}, text), actions(confirm))
  }
}

function refusalOf(text: string): string {
  if (text.trim() === "") return "Type a statement in the editor first."
  return withoutPasswordStatements(text) === text ? "" : "A statement that may contain a password cannot be saved."
}

function actions(confirm: HTMLElement): HTMLElement {
  const cancel = make("button", { type: "button", click: () => confirm.closest("dialog")?.close() }, "Cancel")
  return make("div", { class: "actions" }, cancel, confirm)
}

function readAll(): NamedQuery[] {
  try {
    return Object.entries<string>(localStorage)
      .flatMap(([key, item]) => {
        const query = key.startsWith(PREFIX) ? decodeQuery(item) : null
        return query === null ? [] : { ...query, name: key.slice(PREFIX.length) }
      })
      .sort((a, b) => a.name.localeCompare(b.name))
  } catch {
    // Saving reports that the storage is disabled.
    return []
  }
}
