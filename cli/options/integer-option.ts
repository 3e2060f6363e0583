import { InvalidArgumentError } from "commander"

/** Returns a parser for an option whose value is an integer from `min` to `max`, inclusive. */
export function integer(least: number, most: number): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (!Number.isInteger(value) || value < least || value > most)
      throw new InvalidArgumentError(`expected a whole number from ${least} to ${most}`)
    return value
  }
}
