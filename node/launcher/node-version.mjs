// @ts-check
// The oldest Node.js that runs Belvedere. npm only warns about `engines`, so each entry point checks the version itself.

export const REQUIRED_NODE = "26.13"

/** Throws an Error, whose message is meant for the user, if the running Node.js is too old. */
export function checkNodeVersion() {
  if (rank(process.versions.node) < rank(REQUIRED_NODE))
    throw new Error(`Belvedere needs Node.js ${REQUIRED_NODE} or newer, and this is ${process.version}.`)
}

/**
 * @param {string} version
 * @returns {number}
 */
function rank(version) {
  const [major = 0, minor = 0] = version.split(".").map(Number)
  return 1000 * major + minor
}
