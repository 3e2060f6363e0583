// Reads the fields of a request's JSON body. A field of the wrong type is a ControlError with status 400.
import { ControlError } from "../control/route.ts"

export function fieldOf(body: unknown, name: string): unknown {
  return (body as Record<string, unknown> | null | undefined)?.[name] ?? undefined
}

export function textField(body: unknown, name: string): string {
  const value = fieldOf(body, name)
  if (typeof value !== "string") throw new ControlError(400, `${name}: expected a string`)
  return value
}

export function optionalTextField(body: unknown, name: string): string | undefined {
  return fieldOf(body, name) === undefined ? undefined : textField(body, name)
}

export function textListField(body: unknown, name: string): string[] {
  const value = fieldOf(body, name)
  if (Array.isArray(value) && value.every((each) => typeof each === "string")) return value
  throw new ControlError(400, `${name}: expected a list of strings`)
}
