// The button that cancels an operation. Its dialog asks for the admin token each time, so the page never keeps it.
import type { HealthRows } from "../../cli/console/health-types.ts"
import { type Row, make, makeForm, openDialog, setText } from "../frame/dom.ts"
import type { CqlContext } from "../frame/panel.ts"

type Operation = HealthRows["operations"]

export function makeCancelCell(context: CqlContext, first: Operation): Row<Operation> {
  let latest = first
  const button = make("button", { class: "small", click: () => confirm(context, latest) })
  return {
    element: make("td", { class: "numeric" }, button),
    update(operation) {
      latest = operation
      button.hidden = operation.state === "unknown"
      setText(button, operation.cancellable ? "Cancel…" : "Cannot cancel…")
    },
  }
}

function confirm({ request }: CqlContext, { id, cancellable, on_cancel: effect }: Operation): void {
  const token = make("input", { type: "password", required: true, autocomplete: "off" })
  const message = make("p", { class: "note error", role: "alert" })
  const close = make("button", { type: "button", click: () => dialog.close() }, "Close")
  const button = make("button", { class: "danger", hidden: !cancellable }, "Cancel operation")
  const submit = async (): Promise<void> => {
    button.disabled = true
    await request("POST", "/console/cancel-operation", { id, token: token.value.trim() }).then(
      () => dialog.close(),
      (error: Error) => setText(message, error.message),
    )
    button.disabled = false
  }
  const label = make("label", { hidden: !cancellable }, "Admin token", token)
  const form = makeForm(
    {},
    submit,
    make("p", {}, effect),
    label,
    message,
    make("div", { class: "actions" }, close, button),
  )
  const dialog = openDialog(cancellable ? `Cancel ${id}?` : `Cannot cancel ${id}`, form)
}
