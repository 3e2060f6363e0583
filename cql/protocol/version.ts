// The differences between native protocol versions, as named predicates, so that the codecs in this folder never
// compare version numbers themselves. The source is the "Changes from" sections of native_protocol_v3.spec to v5.spec.

export const OLDEST_VERSION = 3
export const NEWEST_VERSION = 5

export function isSupportedVersion(version: number): boolean {
  return version >= OLDEST_VERSION && version <= NEWEST_VERSION
}
/**
 * Versions 1 and 2 have an 8-byte header with a one-byte stream id. They are not supported, but their clients must be
 * able to read the error that says so.
 */
export function hasShortHeader(version: number): boolean {
  return version === 1 || version === 2
}
/** Whether all messages after the response to STARTUP are sent in checksummed segments. */
export function hasSegments(version: number): boolean {
  return version >= 5
}
export function hasUnsetValues(version: number): boolean {
  return version >= 4
}
/** Whether frames can carry warnings and custom payloads. */
export function hasWarnings(version: number): boolean {
  return version >= 4
}
export function hasWideQueryFlags(version: number): boolean {
  return version >= 5
}
/** Whether a request can specify `keyspace` and `now_in_seconds`. */
export function hasRequestKeyspace(version: number): boolean {
  return version >= 5
}
export function hasResultMetadataId(version: number): boolean {
  return version >= 5
}
/** Whether a Prepared result lists the bind markers that make up the partition key. */
export function hasPartitionKeyIndexes(version: number): boolean {
  return version >= 4
}
/**
 * Whether the ReadFailure, WriteFailure and FunctionFailure errors exist. Older clients get a timeout for the first
 * two, and an invalid request error for the third.
 */
export function hasFailureErrors(version: number): boolean {
  return version >= 4
}
/** Whether failure errors list each failed replica's address and reason, rather than only a count. */
export function hasFailureReasons(version: number): boolean {
  return version >= 5
}
/**
 * Whether the write timeout of a conditional update includes the number of contentions. The CAS_WRITE_UNKNOWN error
 * exists in the same versions.
 */
export function hasContentions(version: number): boolean {
  return version >= 5
}
/** Whether SCHEMA_CHANGE has the FUNCTION and AGGREGATE targets. */
export function hasFunctionTargets(version: number): boolean {
  return version >= 4
}
/** Whether date, time, smallint and tinyint have their own type ids. */
export function hasSmallTypes(version: number): boolean {
  return version >= 4
}
export function hasDurationType(version: number): boolean {
  return version >= 5
}

/** Formats a version as Cassandra does, for example "4/v4". */
export function versionName(version: number): string {
  return version + "/v" + version
}
export function versionNames(): string[] {
  const names = []
  for (let version = OLDEST_VERSION; version <= NEWEST_VERSION; version++) names.push(versionName(version))
  return names
}
export function unsupportedVersionMessage(version: number): string {
  return `Invalid or unsupported protocol version (${version}); supported versions are (${versionNames().join(", ")})`
}
