// Compares a response with the text after `=>` in a scenario.

/**
 * Whether the response, as responseLine prints it, is the expected one. An error only has to start with the expected
 * text. Letter case is ignored in the name of an error. In rows, letter case and the spaces around punctuation are
 * ignored outside quotes.
 */
export function isExpectedResponse(response: string, expected: string): boolean {
  if (/^error\b/i.test(expected)) return normalError(response).startsWith(normalError(expected))
  return normalRows(response) === normalRows(expected)
}

function normalError(text: string): string {
  return text.replace(/^error(\s+\w+)?/i, (name) => name.toLowerCase().replace(/\s+/, " "))
}

function normalRows(text: string): string {
  return text.replaceAll(/('[^']*'|"[^"]*")|[^'"]+/g, (part, quoted: string | undefined) => {
    return quoted ?? part.toLowerCase().replaceAll(/\s*([|;,:()[\]{}])\s*/g, "$1")
  })
}
