// The workload of both shops. For each seat, one customer reserves it and changes their mind, and another buys it.
// A reservation names the seat's version, so that a delayed attempt cannot take a seat that has been released since.
import { setTimeout as sleep } from "node:timers/promises"
import { client, execute } from "./database.mjs"

const SEATS = 36
const ARRIVAL_INTERVAL_MS = 80

/** Prints the customers' complaints, and exits with code 1 if there are any. */
export async function sellTickets(shop) {
  await client.connect()
  const sales = Array.from({ length: SEATS }, (_, seat) => sell(shop, seat))
  const complaints = (await Promise.all(sales)).filter((complaint) => complaint !== null)
  await client.shutdown()
  for (const complaint of complaints) process.stdout.write(`${complaint}\n`)
  process.stdout.write(`${SEATS - complaints.length} of ${SEATS} seats were sold without a complaint\n`)
  process.exit(complaints.length === 0 ? 0 : 1)
}

async function sell(shop, seat) {
  const [visitor, buyer] = [`visitor-${seat}`, `buyer-${seat}`]
  await sleep(seat * ARRIVAL_INTERVAL_MS)
  if (!(await shop.reserve(seat, visitor, null))) return `${visitor} was refused a free seat`
  await shop.release(seat, visitor)
  if (!(await shop.reserve(seat, buyer, 1))) return `${buyer} was refused a free seat`
  await shop.charge(buyer, 30)
  await execute("INSERT INTO shop.tickets (customer, seat) VALUES (?, ?)", [buyer, seat])
  if ((await shop.seatOf(buyer)) !== seat) return `${buyer} paid and found no ticket`
  const { rowLength } = await execute("SELECT id FROM shop.payments WHERE customer = ?", [buyer])
  return rowLength === 1 ? null : `${buyer} was charged ${rowLength} times`
}
