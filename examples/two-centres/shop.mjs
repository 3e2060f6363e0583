// node examples/two-centres/shop.mjs ADDRESS DATA_CENTRE ORDERS
//
// A shop in one data centre. It sells tea, and reads the total from a view. The driver has its default policies.
import { randomUUID } from "node:crypto"
import cassandra from "cassandra-driver"

const [address, localDataCenter, orders] = process.argv.slice(2)
const client = new cassandra.Client({
  contactPoints: [address],
  localDataCenter,
  queryOptions: { consistency: cassandra.types.consistencies.localQuorum, prepare: true },
})
try {
  for (let left = Number(orders); left > 0; left--)
    await client.execute("INSERT INTO shop.orders (id, product, quantity) VALUES (?, 'tea', 1)", [randomUUID()])
  await client.execute("WAIT FOR VIEW shop.sales USING CONSISTENCY LOCAL_QUORUM")
  const { rows } = await client.execute("SELECT sold FROM shop.sales WHERE product = 'tea'")
  process.stdout.write(`${localDataCenter} took ${orders} orders, and knows of ${rows[0]?.sold ?? 0}\n`)
} finally {
  await client.shutdown()
}
