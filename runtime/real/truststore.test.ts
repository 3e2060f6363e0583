// The keytool of Java 25 wrote the files: `-importcert` of two authorities with the password "cassandra", and `-list -rfc`.
import { X509Certificate } from "node:crypto"
import { expect, test } from "vitest"
import { readTruststore } from "./truststore.ts"

const DIRECTORY = `${import.meta.dirname}/../testdata/truststores`
const FILES = `${DIRECTORY}/keytool`

test("a PKCS #12 truststore has the anchors that keytool lists", () => {
  const anchors = readTruststore(`${FILES}.p12`, "cassandra")
  expect(anchors).toHaveLength(2)
  expect(anchors.toSorted()).toEqual(readTruststore(`${FILES}.pem`, "unused").toSorted())
})

// The subjects are those that Java's trust manager accepts. The key's chain is node, then ca. The second file also has ca as
// an entry of its own.
test.for([
  ["with-key", ["CN=node"]],
  ["with-key-and-authority", ["CN=node", "CN=ca"]],
] as const)("the issuers of a private key's certificate are not trusted for that reason: %s", ([name, subjects]) => {
  const anchors = readTruststore(`${DIRECTORY}/${name}.p12`, "cassandra")
  expect(anchors.map((pem) => new X509Certificate(pem).subject)).toEqual(subjects)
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
