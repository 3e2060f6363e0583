// The image's health check: exit code 0 once every node of the container serves clients. The first admin port may be given.
const ports = Array.from(
  { length: Number(process.env.BELVEDERE_NODES) || 1 },
  (_, index) => Number(process.argv[2] ?? 7199) + index,
)
const responses = await Promise.all(ports.map((port) => fetch(`http://127.0.0.1:${port}/ready`).catch(() => null)))
process.exit(responses.every((response) => response?.ok === true) ? 0 : 1)
