// The login button in the header, and its dialog. The button appears only if the cluster requires a login.
import type { Connection, Credentials } from "./connection.ts"
import { make, makeForm, setAttributes, setText } from "./dom.ts"

export interface AcceptedLogin {
  readonly credentials: Credentials
  /** Only a deployment has sessions. */
  readonly session?: string
}

interface LoginTarget extends Pick<Connection, "request"> {
  setLogin(login: AcceptedLogin | null): void
}

export class Login {
  readonly button = make(
    "button",
    { id: "login", class: "small primary", hidden: true, click: () => this.#toggle() },
    "Log in",
  )
  readonly dialog = make("dialog", { "aria-label": "Log in" })
  readonly #connection: LoginTarget
  readonly #listeners: (() => void)[] = []
  readonly #username = make("input", { required: true, autocomplete: "username", autocapitalize: "none" })
  readonly #password = make("input", { required: true, autocomplete: "current-password", type: "password" })
  readonly #message = make("p", { "aria-live": "polite" })
  #isChecked = false
  #isLoggedIn = false

  constructor(connection: LoginTarget) {
    this.#connection = connection
    const cancel = make("button", { type: "button", click: () => this.dialog.close() }, "Cancel")
    const form = makeForm(
      {},
      () => this.#submit(),
      make("h2", {}, "Log in"),
      this.#message,
      make("label", {}, "Username", this.#username),
      make("label", {}, "Password", this.#password),
      make("div", { class: "actions" }, cancel, make("button", { class: "primary" }, "Log in")),
    )
    this.dialog.append(form)
    this.dialog.addEventListener("close", () => this.dialog.open || form.reset())
  }

  /** Whether the cluster is known to require a login that the user has not given. */
  get isMissing(): boolean {
    return !this.button.hidden && !this.#isLoggedIn
  }

  /** Forgets a login that the cluster does not accept, and asks for another. */
  expire(reason: string): void {
    this.button.hidden = false
    this.#setLogin(null)
    this.open(reason)
  }

  listen(listener: () => void): void {
    this.#listeners.push(listener)
  }

  /** Asks the cluster whether it requires a login. Once it has answered, further calls do nothing. */
  async check(): Promise<void> {
    if (this.#isChecked) return
    this.#isChecked = true
    await this.#connection.request<{ isRequired: boolean }>("GET", "/console/login").then(
      ({ isRequired }) => (this.button.hidden = !isRequired),
      () => (this.#isChecked = false),
    )
  }

  open(reason = "The console uses the permissions of your role."): void {
    Object.assign(this.#message, { className: "note", textContent: reason })
    this.dialog.showModal()
  }

  #toggle(): void {
    if (this.#isLoggedIn) this.#setLogin(null)
    else this.open()
  }

  async #submit(): Promise<void> {
    const credentials = { username: this.#username.value, password: this.#password.value }
    let response: Pick<AcceptedLogin, "session">
    try {
      response = await this.#connection.request("POST", "/console/login", { credentials })
    } catch (error) {
      Object.assign(this.#message, { className: "note error", textContent: (error as Error).message })
      return this.#password.select()
    }
    // The user may have cancelled in the meantime.
    if (!this.dialog.open) return
    this.dialog.close()
    this.#setLogin({ ...response, credentials })
  }

  #setLogin(login: AcceptedLogin | null): void {
    this.#connection.setLogin(login)
    this.#isLoggedIn = login !== null
    setText(this.button, login === null ? "Log in" : `Log out ${login.credentials.username}`)
    setAttributes(this.button, { class: login === null ? "small primary" : "small" })
    for (const listener of this.#listeners) listener()
  }
}
