// Draws a plan with its tables at the top and its view at the bottom. The picture consists of nested lists, so that long
// expressions wrap, and screen readers follow the order in which rows pass the steps.
import type { PlanStep } from "../../cql/explain/plan-step.ts"
import { make } from "../frame/dom.ts"

/** Each view has an empty `.lag` element whose `data-view` is its name. `open` shows a view that the plan reads. */
export function makePlanPicture(plan: PlanStep, open: (view: string) => void): HTMLElement {
  const branch = (step: PlanStep): HTMLElement => {
    const { kind, text, inputs } = step
    const attributes = { class: "step", "data-kind": kind }
    const isLink = kind === "View" && step !== plan
    const box = isLink
      ? make("button", { ...attributes, title: "Show its plan", click: () => open(text) })
      : make("div", attributes)
    box.append(make("b", {}, kind), " ", make("code", {}, text))
    if (kind === "View") box.append(" ", make("span", { class: "lag", "data-view": text }))
    return make("li", {}, inputs.length === 0 ? "" : make("ul", {}, ...inputs.map(branch)), box)
  }
  return make("ul", {}, branch(plan))
}
