// COPY TO. It pages through the table in token order, and fetches the next page while it formats the current one.
import { numericName } from "../../../cql/values/numbers.ts"
import { quoteIdentifier } from "../../../data/types/type-name.ts"
import type { Result } from "../../client/response.ts"
import { type DisplayOptions, EXPORT_DISPLAY } from "../display/display-options.ts"
import { ValuePrinter } from "../display/value-text.ts"
import { expandHome } from "../settings/ini-file.ts"
import { type CopyContext, CopyError } from "./copy-context.ts"
import type { CopyOptions } from "./copy-options.ts"
import type { CopyTable } from "./copy-table.ts"
import { recordFormatter } from "./csv-writer.ts"
import { ExportFiles } from "./export-files.ts"
import { Progress } from "./progress.ts"
import type { RetryingConnection } from "./retrying-connection.ts"

/** Cassandra ends a query after this many rows, as if the table ended there. */
const MAX_QUERY_ROWS = 2 ** 31 - 1

/** `path` is null for STDOUT, which gets nothing but the rows. Throws if the export is incomplete. */
export async function copyTo(
  context: CopyContext,
  connection: RetryingConnection,
  table: CopyTable,
  names: readonly string[],
  path: string | null,
  options: CopyOptions,
): Promise<void> {
  const display = exportDisplay(options, context.display)
  const printers = names.map((name) => {
    const column = table.columns.get(name)
    if (column === undefined) throw new CopyError(`Invalid column name ${name}`)
    const printer = new ValuePrinter(column.type, display)
    const isEscaped = options.escapesFormulas && numericName(column.type) === null
    return (value: Buffer): string => (isEscaped ? withoutFormula(printer.print(value)) : printer.print(value))
  })
  const formatRecord = recordFormatter(options)
  const header = options.hasHeader ? formatRecord(options.escapesFormulas ? names.map(withoutFormula) : names) : ""
  const encoding = options.encoding ?? context.encoding
  const files = path === null ? null : new ExportFiles(expandHome(path), header, options.maxRowsPerFile, encoding)
  const printLines = (text: string): void => void (text === "" || context.print(text.slice(0, -1)))
  const query = selectText(table, names, options)
  const progress = new Progress(context, options, files !== null)
  if (files === null) printLines(header)
  else context.print(`\nStarting copy of ${table.keyspace}.${table.name} with columns [${names.join(", ")}].`)
  let likeNull = 0
  const formatField = (value: Buffer | null, index: number): string => {
    const text = value === null ? null : (printers[index] as (value: Buffer) => string)(value)
    if (text === options.nullText) likeNull++
    return text ?? options.nullText
  }
  try {
    for await (const { rows } of pages(context, connection, query, options)) {
      const records = rows.map((row) => formatRecord(row.map(formatField)))
      if (files === null) printLines(records.join(""))
      else files.write(records)
      progress.add(rows.length)
      if (files === null && !(await context.flush())) break
    }
    if (progress.rows === MAX_QUERY_ROWS)
      throw new CopyError("Cassandra ends every query there. Export the table in parts, with BEGINTOKEN and ENDTOKEN")
    files?.commit()
  } catch (error) {
    progress.erase()
    if (progress.rows === 0 && (files?.count ?? 0) === 0) throw error
    throw new CopyError(`The export is incomplete after ${progress.rows} rows: ${(error as Error).message}`)
  } finally {
    files?.discard()
  }
  progress.finish()
  if (files === null) return
  if (likeNull > 0)
    context.print(
      `${likeNull} values equal the NULL marker '${options.nullText}' and would be imported as null. To keep them, set another marker, as in WITH NULL = '<null>'.`,
    )
  if (files.leftover !== null) context.print(`${files.leftover} is not part of this export, and was left as it is.`)
  context.print(`${progress.rows} rows exported to ${files.count} files in ${progress.elapsedText}.`)
}

/** Puts an apostrophe before text that a spreadsheet would evaluate. */
function withoutFormula(text: string): string {
  return /^\s*[=+@-]/.test(text) ? `'${text}` : text
}

/** cqlsh rounds floating-point numbers by default. This does so only if an option asks for it. */
function exportDisplay(options: CopyOptions, shell: DisplayOptions): DisplayOptions {
  const { floatPrecision, doublePrecision, nullText, decimalSeparator, thousandsSeparator, booleans } = options
  return {
    ...EXPORT_DISPLAY,
    floatPrecision: floatPrecision ?? EXPORT_DISPLAY.floatPrecision,
    doublePrecision: doublePrecision ?? EXPORT_DISPLAY.doublePrecision,
    exactTypes: (["float", "double"] as const).filter((type) => options[`${type}Precision`] === null),
    timestampFormat: options.timestampFormat ?? shell.timestampFormat,
    nullText,
    decimalSeparator,
    thousandsSeparator,
    booleanStyles: booleans as [string, string],
  }
}

function selectText(table: CopyTable, names: readonly string[], { beginToken, endToken }: CopyOptions): string {
  if (beginToken !== null && endToken !== null && BigInt(beginToken) > BigInt(endToken))
    throw new CopyError(`Begin token ${beginToken} must be smaller than end token ${endToken}`)
  const token = `token(${table.partitionKey.map(quoteIdentifier).join(", ")})`
  const bounds = [beginToken && `${token} > ${beginToken}`, endToken && `${token} <= ${endToken}`].filter(Boolean)
  const where = bounds.length === 0 ? "" : ` WHERE ${bounds.join(" AND ")}`
  return `SELECT ${names.map(quoteIdentifier).join(", ")} FROM ${table.cqlName}${where}`
}

async function* pages(
  { consistency, signal }: CopyContext,
  connection: RetryingConnection,
  query: string,
  { pageSize, pageTimeoutMs }: CopyOptions,
): AsyncGenerator<Result> {
  const request = { consistency, pageSize, timeoutMs: pageTimeoutMs }
  const fetchPage = (pagingState: Buffer | null): Promise<Result> =>
    connection.run(true, (current) =>
      current.query(query, pagingState === null ? request : { ...request, pagingState }),
    )
  let next: Promise<Result> | null = fetchPage(null)
  try {
    while (next !== null) {
      const page: Result = await next
      if (signal.aborted) throw new CopyError("Interrupted")
      next = page.pagingState === null ? null : fetchPage(page.pagingState)
      // The page may fail while the consumer is blocked. Its error is thrown when it is awaited.
      next?.catch(() => {})
      yield page
    }
  } finally {
    // If the consumer failed, its error is the one to report.
    await next?.catch(() => {})
  }
}
