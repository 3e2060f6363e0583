// Sizes and durations as cassandra.yaml writes them.

/** In bytes. */
export const SIZE_UNITS: Readonly<Record<string, number>> = { B: 1, KiB: 1024, MiB: 1024 ** 2, GiB: 1024 ** 3 }
/** In milliseconds. */
export const TIME_UNITS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** Throws an Error that names the setting and shows the example. */
export function inUnit(
  value: unknown,
  setting: string,
  units: Readonly<Record<string, number>>,
  example: string,
): number {
  const [, digits = "", unit = ""] = /^(\d+)\s*([A-Za-z]+)$/.exec(String(value)) ?? []
  const factor = units[unit]
  if (factor === undefined) throw new Error(`${setting}: ${String(value)} is no number with a unit, as in ${example}`)
  return Number(digits) * factor
}
