// Prints the host name of a pod through which the Helm chart's backup job can reach the cluster.
import { askPods, currentPods, hostOf } from "./pods.ts"

const [best] = await askPods(await currentPods())
if (best === undefined) {
  process.stderr.write("error: no node responds on its admin port\n")
  process.exitCode = 2
} else {
  process.stdout.write(`${hostOf(best.pod)}\n`)
}
