// `import … from "node:http"` evaluates every export of the module, which loads the whole client behind fetch and
// WebSocket. That would be a fifth of a node's load time, so this file picks out only the two functions that are
// needed.
export const { createServer, request } = process.getBuiltinModule("node:http")
