// The panel that controls nodes, injects faults and locates keys.
import { make } from "../frame/dom.ts"
import type { PanelContext } from "../frame/panel.ts"
import { makeFaultForm } from "./fault-form.ts"
import { makeKeyFinder } from "./key-finder.ts"
import { makeNodeList } from "./node-list.ts"

export function mount(element: HTMLElement, context: PanelContext): void {
  element.append(
    makeNodeList(context),
    make("div", { class: "columns" }, makeFaultForm(context), makeKeyFinder(context)),
  )
}
