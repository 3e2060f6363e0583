/** Keys that are data (addresses, numbers, table names) rather than field names. */
const DATA_KEY = /[.:]|^\d/

/** Returns one line for each field of `value`, such as "GET /health field nodes[].address". */
export function fieldLines(subject: string, value: unknown, path = ""): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldLines(subject, item, `${path}[]`))
  if (typeof value !== "object" || value === null) return []
  return Object.entries(value).flatMap(([key, item]) => {
    const field = `${path}${path === "" ? "" : "."}${DATA_KEY.test(key) ? "*" : key}`
    return [`${subject} field ${field}`, ...fieldLines(subject, item, field)]
  })
}
