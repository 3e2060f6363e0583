// The keytool of Java 25 wrote the files: `-importcert` of two authorities with the password "cassandra", and `-list -rfc`.
import { expect, test } from "vitest"
import { readTruststore } from "./truststore.ts"

const FILES = `${import.meta.dirname}/../testdata/truststores/keytool`

test("a PKCS #12 truststore has the anchors that keytool lists", () => {
  const anchors = readTruststore(`${FILES}.p12`, "cassandra")
  expect(anchors).toHaveLength(2)
  expect(anchors.toSorted()).toEqual(readTruststore(`${FILES}.pem`, "unused").toSorted())
})

test.for([
  ["p12", "hunter2", "mac verify failure"],
  ["p12", undefined, "mac verify failure"],
  ["jks", "cassandra", "not a valid PKCS#12"],
] as const)("a %s file with the password %s is refused with the cause and the remedies", ([type, password, cause]) => {
  const read = (): unknown => readTruststore(`${FILES}.${type}`, password)
  expect(read).toThrow(new RegExp(`keytool\\.${type}: .*${cause}.*truststore_password.*keytool -list`))
  expect(read).not.toThrow("hunter2")
})
