import { keyedList, make, setText } from "../frame/dom.ts"

type Option = readonly [value: string, text: string]

export interface Choice {
  readonly element: HTMLElement
  readonly select: HTMLSelectElement
  /** Updates the options in place, which keeps the selection and an open menu. */
  setOptions(options: readonly Option[]): void
}

/** Creates a drop-down list with a label. */
export function makeChoice(label: string): Choice {
  const select = make("select", { "aria-label": label })
  const setOptions = keyedList<Option>(
    select,
    ([value]) => value,
    ([value]) => {
      const element = make("option", { value })
      return { element, update: ([, text]) => setText(element, text) }
    },
  )
  return { element: make("label", { class: "captioned" }, make("span", {}, label), select), select, setOptions }
}
