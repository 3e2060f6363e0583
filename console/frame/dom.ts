// Creates and updates elements. Strings always become text nodes, so data is never parsed as HTML.
//
// Anything that is redrawn after a poll must be updated in place. A browser drops a click if the element is replaced
// between the press and the release, and a replaced element loses the keyboard focus.

/**
 * A function is an event listener, true is an attribute without a value, and false or undefined removes the attribute.
 */
export type Attributes = Readonly<Record<string, string | number | boolean | undefined | ((event: never) => unknown)>>
export type Child = Node | string

/** An element that shows one item of a list. */
export interface Row<Item> {
  readonly element: Element
  update(item: Item): void
}

export function make<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: Child[]
): HTMLElementTagNameMap[Tag] {
  const element = document.createElement(tag)
  setAttributes(element, attributes)
  element.append(...children)
  return element
}

export function makeSvg<Tag extends keyof SVGElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: Child[]
): SVGElementTagNameMap[Tag] {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag)
  setAttributes(element, attributes)
  element.append(...children)
  return element
}

export function setAttributes(element: HTMLElement | SVGElement, attributes: Attributes): void {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name, value as EventListener)
    else if (value === false || value === undefined) element.removeAttribute(name)
    // The Content-Security-Policy forbids the style attribute, but not the style property.
    else if (name === "style") element.style.cssText = String(value)
    else element.setAttribute(name, value === true ? "" : String(value))
  }
}

/** Leaves unchanged text alone, which keeps the user's selection and does not alert screen readers. */
export function setText(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text
}

/** Returns a function that shows a list of items in `parent`. An item keeps its element as long as its key is listed. */
export function keyedList<Item>(
  parent: Element,
  keyOf: (item: Item) => string,
  create: (item: Item) => Row<Item>,
): (items: readonly Item[]) => void {
  const rows = new Map<string, Row<Item>>()
  return (items) => {
    const keys = new Set(items.map(keyOf))
    for (const [key, { element }] of rows) {
      if (keys.has(key)) continue
      // Keep the focus nearby, or the next Tab would start from the top of the page.
      if (element.contains(document.activeElement)) parent.closest<HTMLElement>("[tabindex]")?.focus()
      element.remove()
      rows.delete(key)
    }
    for (const [index, item] of items.entries()) {
      const row = rows.get(keyOf(item)) ?? create(item)
      rows.set(keyOf(item), row)
      row.update(item)
      const present = parent.children[index] ?? null
      if (present !== row.element) parent.insertBefore(row.element, present)
    }
  }
}

/** Opens a modal dialog, which leaves the document when it closes. */
export function openDialog(title: string, ...children: Child[]): HTMLDialogElement {
  const dialog = make("dialog", { "aria-label": title }, make("h2", {}, title), ...children)
  dialog.addEventListener("close", () => dialog.remove())
  document.body.append(dialog)
  dialog.showModal()
  return dialog
}

/** Creates a form that calls `submit` instead of navigating. */
export function makeForm(attributes: Attributes, submit: () => unknown, ...children: Child[]): HTMLFormElement {
  const listener = (event: Event): void => {
    event.preventDefault()
    submit()
  }
  return make("form", { ...attributes, submit: listener }, ...children)
}
