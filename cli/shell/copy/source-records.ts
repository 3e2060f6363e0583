// Reads the records of one source in the dialect that it turns out to have.
import type { CopyOptions } from "./copy-options.ts"
import { BackslashUse, declaredDelimiter, detectDialect } from "./csv-dialect.ts"
import { CsvReader, type CsvRecord } from "./csv-reader.ts"
import { COLUMNS_NOTE, isRejectsFile } from "./rejects-file.ts"
import type { RowLayout } from "./row-layout.ts"
import type { Source } from "./sources.ts"

/** A header is stronger evidence for a delimiter than any number of sampled rows. */
const HEADER_FIT = 1000

/**
 * Yields the records in groups, without a `sep=` line. A regular file is read twice. The first pass examines all its
 * backslashes, and finds invalid bytes before a row is written. A pipe is judged by the part that has been read.
 */
export async function* sourceRecords(
  source: Source,
  layout: RowLayout,
  options: CopyOptions,
  notify: (message: string) => void,
  signal: AbortSignal,
): AsyncGenerator<CsvRecord[]> {
  let start: ReturnType<typeof begin> | null = null
  if (source.isRepeatable)
    for await (const text of source.chunks()) {
      if (signal.aborted) return
      start ??= begin(text, layout, options, notify)
      start.backslashes?.observe(text)
    }
  for await (const text of source.chunks()) {
    start ??= begin(text, layout, options, notify)
    const { reader, backslashes } = start
    if (!source.isRepeatable) backslashes?.observe(text)
    if (backslashes?.isText === true && reader.dialect.escape !== null) {
      reader.dialect = { ...reader.dialect, escape: null }
      notify("backslashes are read as text, as in a spreadsheet. ESCAPE = '\\' reads them as escapes.")
    }
    yield reader.read(text, false).filter(start.isData)
  }
  if (start !== null) yield start.reader.read("", true).filter(start.isData)
  if (start?.reader.hasAmbiguousJson === true)
    notify(`backslashes in unquoted JSON were read as escapes, so \\\\ became \\. ESCAPE = '"' keeps them.`)
}

function begin(head: string, layout: RowLayout, options: CopyOptions, notify: (message: string) => void) {
  const fit = (fields: string[]): number => {
    if (fields.length > 1 && layout.isHeader(fields)) return HEADER_FIT
    if (fields.length !== layout.names.length) return 0
    // Every delimiter that does not occur fits a single column, so the comma must not lose to those.
    return fields.length === 1 ? 0 : layout.accepts(fields) ? 2 : 1
  }
  const isRejects = isRejectsFile(head)
  const delimiter = isRejects ? head.charAt(COLUMNS_NOTE.length) : options.delimiter
  const dialect = detectDialect(head, { ...options, delimiter }, fit)
  if (dialect.delimiter !== (options.delimiter ?? ","))
    notify(`the delimiter is '${dialect.delimiter.replace("\t", "\\t")}'.`)
  const firstLine = declaredDelimiter(head) === null ? 1 : 2
  return {
    reader: new CsvReader(dialect),
    backslashes: options.escape === null && !isRejects ? new BackslashUse(dialect) : null,
    isData: ({ line }: CsvRecord): boolean => line >= firstLine,
  }
}
