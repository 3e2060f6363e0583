// The image's health check. It exits with code 0 once every node in the container serves clients or has left the cluster.
// The optional argument is the first admin port.
const ask = (index) => fetch(`http://127.0.0.1:${Number(process.argv[2] ?? 7199) + index}/ready`).catch(() => null)
const first = await ask(0)
const length = Number(first?.headers.get("belvedere-nodes") ?? 1)
const responses = await Promise.all(Array.from({ length }, (_, index) => (index === 0 ? first : ask(index))))
const left = first?.headers.get("belvedere-left")?.split(",") ?? []
process.exit(responses.every((response, index) => response?.ok === true || left.includes(String(index))) ? 0 : 1)
