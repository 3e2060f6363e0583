// Keeps the editor's text across reloads. Each browser tab has its own draft, and a new tab starts with the latest one.
import { make, setText } from "../frame/dom.ts"
import { type StoredQuery, decodeQuery, encodeQuery } from "./stored-query.ts"

const KEY = "belvedere.draft"

export class Draft {
  /** Says what a reload would lose. */
  readonly note = make("div", { id: "draft-note", class: "note", role: "status" })
  readonly initial: StoredQuery = { text: "", keyspace: "" }

  constructor() {
    try {
      this.initial = decodeQuery(sessionStorage.getItem(KEY) ?? localStorage.getItem(KEY)) ?? this.initial
      sessionStorage.setItem(KEY, encodeQuery(this.initial))
    } catch {
      // The first edit reports that the storage is unavailable.
    }
  }

  keep(query: StoredQuery): void {
    const item = encodeQuery(query)
    try {
      for (const storage of [sessionStorage, localStorage]) storage.setItem(KEY, item)
      const isWhole = decodeQuery(item)?.text === query.text
      setText(this.note, isWhole ? "" : "Statements that may contain a password will not survive a reload.")
    } catch {
      setText(this.note, "The browser's storage is full or disabled, so this text may not survive a reload.")
    }
  }
}
