// Draws the cluster: the token ranges around the edge, and the nodes and their links inside.
import { type Row, keyedList, makeSvg, setAttributes, setText } from "./dom.ts"
import type { KeyMark, PanelContext } from "./panel.ts"
import { SIZE, TOKEN_RADIUS, arcPath, placeOf, pointAt } from "./ring-geometry.ts"
import { type Pair, makeLink } from "./ring-link.ts"
import { type Range, type Watch, type WatchedNode, colorOf, rangesOf, rateOf, shortCount } from "./watch.ts"

/** The gap at each end of a range, as a fraction of the ring. */
const GAP = 0.0008

export class Ring {
  readonly element: SVGElement
  readonly #keys = makeSvg("g", { class: "keys" })
  readonly #showRanges: (ranges: readonly Range[]) => void
  readonly #showLinks: (pairs: readonly Pair[]) => void
  readonly #showNodes: (nodes: readonly WatchedNode[]) => void
  #marks: readonly KeyMark[] = []
  #watch: Watch | null = null
  #before: Watch | null = null

  constructor(fault: PanelContext["fault"]) {
    const [ranges, links, nodes] = [makeSvg("g"), makeSvg("g"), makeSvg("g")]
    const label = "The nodes on the ring, and the links between them"
    const attributes = { id: "ring", viewBox: `0 0 ${SIZE} ${SIZE}`, role: "group", "aria-label": label }
    this.element = makeSvg("svg", attributes, ranges, links, this.#keys, nodes)
    this.#showRanges = keyedList(
      ranges,
      ({ to, owner }) => `${to} ${owner}`,
      (range) => this.#makeRange(range),
    )
    this.#showLinks = keyedList(
      links,
      ({ one, other }) => `${one} ${other}`,
      (pair) => makeLink(pair, fault),
    )
    this.#showNodes = keyedList(
      nodes,
      ({ name }) => name,
      ({ name }) => this.#makeNode(name),
    )
  }

  update(watch: Watch, before: Watch | null): void {
    this.#watch = watch
    this.#before = before
    const names = watch.nodes.map(({ name }) => name)
    this.#showRanges(rangesOf(watch.ring))
    this.#showLinks(names.flatMap((one, at) => names.slice(at + 1).map((other) => ({ one, other, watch, before }))))
    this.markKeys(this.#marks)
  }

  markKeys(marks: readonly KeyMark[]): void {
    this.#marks = marks
    const watch = this.#watch
    if (watch === null) return
    this.#showNodes(watch.nodes)
    this.#keys.replaceChildren()
    for (const { label, place, replicas, isSelected } of marks) {
      const [cx, cy] = pointAt(place, TOKEN_RADIUS)
      for (const { name } of watch.nodes) {
        if (!isSelected || !replicas.includes(name)) continue
        this.#keys.append(makeSvg("path", { class: "copy", d: `M${cx},${cy}L${placeOf(watch, name)}` }))
      }
      this.#keys.append(makeSvg("circle", { cx, cy, r: isSelected ? 14 : 8 }, makeSvg("title", {}, label)))
    }
  }

  /** A range pulses when it has moved to another node: when it is new, or has grown over a removed node's range. */
  #makeRange({ owner }: Range): Row<Range> {
    const element = makeSvg("path", { class: "range", stroke: colorOf(owner) }, makeSvg("title", {}, owner))
    element.addEventListener("animationend", () => element.classList.remove("moved"))
    let length = (this.#before?.ring.length ?? 0) === 0 ? 1 : 0
    return {
      element,
      update({ from, to }) {
        const gap = Math.min(GAP, (to - from) / 4)
        if (to - from > length) element.classList.add("moved")
        length = to - from
        setAttributes(element, { d: arcPath(from + gap, to - gap) })
      },
    }
  }

  #makeNode(name: string): Row<WatchedNode> {
    const circle = makeSvg("circle", { stroke: colorOf(name) })
    const caption = makeSvg("text", { class: "caption", y: 27 })
    const element = makeSvg("g", {}, circle, makeSvg("text", { class: "name", y: -2 }, name), caption)
    setAttributes(circle, { r: 64 })
    return {
      element,
      update: ({ state, figures }) => {
        const watch = this.#watch as Watch
        const [x, y] = placeOf(watch, name)
        const isReplica = this.#marks.some(({ isSelected, replicas }) => isSelected && replicas.includes(name))
        setAttributes(element, {
          class: `member${state === "running" ? "" : " down"}${isReplica ? " replica" : ""}`,
          transform: `translate(${x} ${y}) scale(${Math.min(1, 7 / watch.nodes.length)})`,
        })
        const rate = `${shortCount(rateOf(this.#before, watch, name, ({ requests }) => requests))}/s`
        setText(caption, state !== "running" ? state : figures === null ? "no reply" : rate)
      },
    }
  }
}
