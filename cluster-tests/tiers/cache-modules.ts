// A setup file that keeps compiled modules on disk. Otherwise every worker would strip the types of the whole product.
import { enableCompileCache, flushCompileCache } from "node:module"
import { afterAll } from "vitest"

enableCompileCache()
// Workers are ended by a signal, so they do not write the cache on exit.
afterAll(() => flushCompileCache())
