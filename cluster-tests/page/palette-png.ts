// Takes screenshots as PNG files with 256 colours, which are a third of the size that the browser produces.
import { crc32, deflateSync } from "node:zlib"
import type { Page } from "playwright-core"

const SIGNATURE = Buffer.from("89504e470d0a1a0a", "hex")
const BIT_DEPTH = 8
const INDEXED_COLOR = 3

export async function paletteScreenshot(page: Page): Promise<Buffer> {
  const original = await page.screenshot()
  const header = Buffer.from([...original.subarray(16, 24), BIT_DEPTH, INDEXED_COLOR, 0, 0, 0])
  const [width, height] = [header.readUInt32BE(0), header.readUInt32BE(4)]
  const rgba = await decode(page, original)
  const pixels = Array.from({ length: width * height }, (_, at) => rgba.readUIntBE(at * 4, 3))
  const { palette, indexes } = quantize(pixels)
  // Each row starts with a zero, which selects no filter.
  const rows = Buffer.alloc((width + 1) * height)
  for (const [at, color] of pixels.entries()) rows[at + Math.floor(at / width) + 1] = indexes.get(color) as number
  return Buffer.concat([
    SIGNATURE,
    chunk("IHDR", header),
    chunk("PLTE", Buffer.from(palette.flatMap(channelsOf))),
    chunk("IDAT", deflateSync(rows, { level: 9 })),
    chunk("IEND", Buffer.alloc(0)),
  ])
}

async function decode(page: Page, png: Buffer): Promise<Buffer> {
  const text = await page.evaluate<string>(`(async () => {
    const bytes = Uint8Array.from(atob("${png.toString("base64")}"), (each) => each.charCodeAt(0))
    const image = await createImageBitmap(new Blob([bytes]))
    const context = new OffscreenCanvas(image.width, image.height).getContext("2d")
    context.drawImage(image, 0, 0)
    return context.getImageData(0, 0, image.width, image.height).data.join()
  })()`)
  return Buffer.from(JSON.parse(`[${text}]`) as number[])
}

/** Repeatedly adds the colour whose pixels have the largest total error. */
function quantize(pixels: readonly number[]): { palette: number[]; indexes: Map<number, number> } {
  const counts = new Map<number, number>()
  for (const color of pixels) counts.set(color, (counts.get(color) ?? 0) + 1)
  const entries = [...counts].map(([color, count]) => ({ color, count, index: 0, error: Infinity }))
  const palette: number[] = []
  for (let index = 0; index < 2 ** BIT_DEPTH; index++) {
    const { color } = entries.reduce((worst, entry) => (entry.error > worst.error ? entry : worst))
    const added = channelsOf(color)
    palette.push(color)
    for (const entry of entries) {
      const error = entry.count * channelsOf(entry.color).reduce((sum, value, at) => sum + (value - added[at]!) ** 2, 0)
      if (error < entry.error) Object.assign(entry, { index, error })
    }
  }
  return { palette, indexes: new Map(entries.map(({ color, index }) => [color, index])) }
}

function channelsOf(color: number): number[] {
  return [color >> 16, (color >> 8) & 0xff, color & 0xff]
}

function chunk(type: string, data: Buffer): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(4), Buffer.from(type), data, Buffer.alloc(4)])
  bytes.writeUInt32BE(data.length)
  bytes.writeUInt32BE(crc32(bytes.subarray(4, -4)), bytes.length - 4)
  return bytes
}
