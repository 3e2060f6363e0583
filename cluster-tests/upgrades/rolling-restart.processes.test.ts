// A rolling restart of three nodes with passwords and TLS on every link, under load from a driver with default
// policies.
import { onTestFinished, test } from "vitest"
import { makeCertificates } from "../../runtime/testdata/certificates.ts"
import { FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"
import { restartUnderLoad, securedBy } from "./rolling-load.ts"
import { sampled } from "../tiers/sample.ts"

test("no request fails, and every write is read back", async () => {
  const certificates = makeCertificates()
  // The full run also fails if a request stalls, which needs an idle machine.
  const cluster = await startCluster({
    nodes: 3,
    hasDefaultTimeouts: sampled(false, true),
    nodeArguments: securedBy(certificates),
  })
  onTestFinished(() => cluster.stop().finally(certificates.remove))
  await restartUnderLoad(FIRST_ADDRESS, certificates, (node) =>
    cluster.local.stopNode(node).then(() => cluster.restart(node)),
  )
})
