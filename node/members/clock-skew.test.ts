import { expect, test } from "vitest"
import { SimulatedCluster } from "../../simulation/cluster/cluster.ts"

test("a measurement that a slow link has distorted does not replace the precise one", async () => {
  const cluster = await SimulatedCluster.start({ seed: 1, nodes: 2, warned: () => undefined })
  const { clockSkew, network } = cluster.node(1).parts
  const send = network.send.bind(network)
  await cluster.sleep(3000)
  network.send = (to, lane, bytes) => {
    const copy = Buffer.from(bytes)
    cluster.node(1).process.clock.after(6000, () => send(to, lane, copy))
    return true
  }
  cluster.node(2).process.clock.skewMicros = 500_000
  await cluster.sleep(9000)
  expect(clockSkew.skewMs(2)).toBeGreaterThan(3000)
  expect(Math.abs(clockSkew.preciseSkewMs(2)!)).toBeLessThan(10)
  network.send = send
  await cluster.sleep(15_000)
  expect(Math.abs(clockSkew.preciseSkewMs(2)! - 500)).toBeLessThan(10)
})
