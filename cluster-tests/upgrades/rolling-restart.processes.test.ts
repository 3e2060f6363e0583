// A rolling restart of three nodes with passwords and TLS on every link, under load from a driver with default
// policies.
import { onTestFinished, test } from "vitest"
import { makeCertificates } from "../../runtime/testdata/certificates.ts"
import { FIRST_ADDRESS, startCluster } from "../processes/cluster.ts"
import { restartUnderLoad, securedBy } from "./rolling-load.ts"

test("no request fails, and every write is read back", async () => {
  const certificates = makeCertificates()
  const cluster = await startCluster({ nodes: 3, nodeArguments: securedBy(certificates) })
  onTestFinished(() => cluster.stop().finally(certificates.remove))
  await restartUnderLoad(FIRST_ADDRESS, certificates, (node) =>
    cluster.local.stopNode(node).then(() => cluster.restart(node)),
  )
})
