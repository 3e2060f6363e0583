// Renders groups of horizontal bars as SVG.

export interface BarGroup {
  readonly label: string
  /** One value per series. Each group is scaled separately, so that its longest bar has the full width. */
  readonly values: readonly number[]
}

const COLORS = ["#0072b2", "#e69f00", "#bbbbbb"]
/** Layout dimensions, in pixels. */
const LINE = 18
const MARGIN = 12
const BARS_AT = 210
const MAX_BAR_WIDTH = 440
const WIDTH = 840

export function barChart(caption: readonly string[], series: readonly string[], groups: readonly BarGroup[]): string {
  const parts = caption.map((line, index) => text(MARGIN, MARGIN + index * LINE, line))
  let top = MARGIN + (caption.length + 1) * LINE
  for (const { label, values } of groups) {
    parts.push(text(MARGIN, top, label))
    for (const [index, value] of values.entries()) {
      const width = Math.round((MAX_BAR_WIDTH * value) / Math.max(1, ...values))
      parts.push(
        `<rect x="${BARS_AT}" y="${top}" width="${width}" height="${LINE - 3}" fill="${COLORS[index % COLORS.length]}"/>`,
      )
      parts.push(text(BARS_AT + width + 6, top, `${Math.round(value).toLocaleString("en-US")} ${series[index]}`))
      top += LINE
    }
    top += MARGIN
  }
  const head = `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${top}" font-family="sans-serif" font-size="13">`
  return [head, '<rect width="100%" height="100%" fill="white"/>', ...parts, "</svg>\n"].join("\n")
}

function text(left: number, top: number, content: string): string {
  return `<text x="${left}" y="${top + 12}">${content.replaceAll("&", "&amp;").replaceAll("<", "&lt;")}</text>`
}
