// The image's health check. It exits with code 0 once every node in the container serves clients. The optional argument
// is the first admin port.
const ports = Array.from(
  { length: Number(process.env.BELVEDERE_NODES) || 1 },
  (_, index) => Number(process.argv[2] ?? 7199) + index,
)
const responses = await Promise.all(ports.map((port) => fetch(`http://127.0.0.1:${port}/ready`).catch(() => null)))
process.exit(responses.every((response) => response?.ok === true) ? 0 : 1)
