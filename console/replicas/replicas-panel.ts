// The Replicas panel.
import type { PanelContext } from "../frame/panel.ts"

export function mount(element: HTMLElement, { make }: PanelContext): void {
  element.append(make("section", {}, make("h2", {}, "Replicas")))
}
