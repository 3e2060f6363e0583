import { InvalidArgumentError } from "commander"

/** Returns a parser for an option whose value is an integer from `min` to `max`, inclusive. */
export function integer(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (!Number.isInteger(value) || value < min || value > max)
      throw new InvalidArgumentError(`expected a whole number from ${min} to ${max}`)
    return value
  }
}
