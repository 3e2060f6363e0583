/** Returns the names in a list that is separated by commas, in the order of `known`. */
export function chosen<T extends string>(list: string, known: readonly T[]): T[] {
  const names = list.split(",").filter((name) => name !== "")
  for (const name of names) if (!known.includes(name as T)) throw new Error(`unknown ${name}: choose among ${known}`)
  return known.filter((name) => names.includes(name))
}
