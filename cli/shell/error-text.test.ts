// The expected texts are those of cqlsh 6.2.2 for the same responses.
import { expect, test } from "vitest"
import { ERROR_CODE } from "../../cql/errors.ts"
import { ServerError } from "../client/response.ts"
import { errorText } from "./error-text.ts"

const ENDPOINT = { host: "127.0.0.1", port: 9042, dataCenter: "datacenter1", protocolVersion: 5 }
/** Consistency level ONE, with 0 of 1 responses. */
const COUNTS = "0001 00000000 00000001"
/** One failure, from 127.0.0.1, with reason 0. */
const REASONS = "00000001 04 7f000001 0000"
const SIMPLE = "0006 53494d504c45"
const INFO = `message="m" info={'consistency': 'ONE', 'required_responses': 1, 'received_responses': 0`
const FAILURES = "'failures': 1, 'error_code_map': {'127.0.0.1': '0x0000'}"
const TIMED_OUT = "[Coordinator node timed out waiting for replica nodes' responses]"

test.each([
  [
    "writeTimeout",
    COUNTS + SIMPLE,
    `WriteTimeout: Error from server: code=1100 ${TIMED_OUT} ${INFO}, 'write_type': 'SIMPLE'}`,
  ],
  ["readTimeout", `${COUNTS} 00`, `ReadTimeout: Error from server: code=1200 ${TIMED_OUT} ${INFO}}`],
  [
    "writeFailure",
    COUNTS + REASONS + SIMPLE,
    `WriteFailure: Error from server: code=1500 [Replica(s) failed to execute write] ${INFO}, ${FAILURES}}`,
  ],
  [
    "readFailure",
    `${COUNTS}${REASONS} 00`,
    `ReadFailure: Error from server: code=1300 [Replica(s) failed to execute read] ${INFO}, ${FAILURES}}`,
  ],
] as const)("%s is worded as in cqlsh", (name, fields, text) => {
  const error = new ServerError(ERROR_CODE[name], "m", Buffer.from(fields.replaceAll(" ", ""), "hex"))
  expect(errorText(error, ENDPOINT)).toBe(text)
})
