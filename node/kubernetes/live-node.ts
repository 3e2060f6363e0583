// Prints the host name of a pod through which the Helm chart's backup job can reach the cluster. With --all, it prints
// those of all pods that respond, separated by commas.
import { askPods, currentPods, hostOf } from "./pods.ts"

const hosts = (await askPods(await currentPods())).map(({ pod }) => hostOf(pod))
if (hosts.length === 0) {
  process.stderr.write("error: no node responds on its admin port\n")
  process.exitCode = 2
} else {
  process.stdout.write(`${process.argv.includes("--all") ? hosts.join(",") : hosts[0]}\n`)
}
