// `import … from "node:http"` reads every export of the module, and so loads the whole client behind fetch and WebSocket:
// a fifth of the time that a node takes to load.
export const { createServer, request } = process.getBuiltinModule("node:http")
