// @ts-check
// Downloads Node.js 24 while the package is installed, so that the first start needs no network.
import { isNodeTooOld, privateNode } from "./private-node.mjs"

try {
  if (isNodeTooOld()) privateNode()
} catch (error) {
  // The installation is still usable: the first start tries again.
  console.error(/** @type {Error} */ (error).message)
}
