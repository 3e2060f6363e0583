// Positions in the ring's drawing. A turn is a fraction of the circle, clockwise from the top.
import type { Watch } from "./watch.ts"

export type Point = readonly [x: number, y: number]

export const SIZE = 640
export const TOKEN_RADIUS = 300
const NODE_RADIUS = 192

export function pointAt(turn: number, radius: number): Point {
  return [SIZE / 2 + radius * Math.sin(turn * 2 * Math.PI), SIZE / 2 - radius * Math.cos(turn * 2 * Math.PI)]
}

export function arcPath(from: number, to: number): string {
  const [start, end] = [pointAt(from, TOKEN_RADIUS), pointAt(to, TOKEN_RADIUS)]
  return `M${start}A${TOKEN_RADIUS} ${TOKEN_RADIUS} 0 ${to - from > 0.5 ? 1 : 0} 1 ${end}`
}

export function placeOf({ nodes }: Watch, node: string): Point {
  return pointAt(nodes.findIndex(({ name }) => name === node) / nodes.length, nodes.length === 1 ? 0 : NODE_RADIUS)
}
