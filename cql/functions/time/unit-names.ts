// PostgreSQL's other names for the units of date_trunc and date_part.

const NAMES = Object.entries({
  millennium: /^(?:millennia|mils?)$/i,
  century: /^(?:centuries|cent|c)$/i,
  decade: /^decs?$/i,
  year: /^(?:yrs?|y)$/i,
  quarter: /^qtr$/i,
  month: /^mons?$/i,
  week: /^w$/i,
  day: /^d$/i,
  hour: /^(?:hrs?|h)$/i,
  minute: /^(?:mins?|m)$/i,
  second: /^(?:secs?|s)$/i,
  millisecond: /^(?:msecs?|ms)$/i,
  microsecond: /^(?:usecs?|us)$/i,
})

export function fullUnit(written: string): string {
  return NAMES.find(([, pattern]) => pattern.test(written))?.[0] ?? written
}
