// Preloaded into a node with `--expose-gc --import`. On SIGUSR2, it collects all garbage and sends the memory usage to
// the parent process. Without the collection, the resident size varies by 100 MiB with the phase of the collector.
process.on("SIGUSR2", () => {
  // This flavor also shrinks the heap, and returns its free pages to the operating system.
  globalThis.gc!({ type: "major", execution: "sync", flavor: "last-resort" })
  process.send!(process.memoryUsage())
})
