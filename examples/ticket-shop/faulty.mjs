// npx belvedere chaos --profile all --seed 1 --runs 20 --init schema.cql -- node faulty.mjs
//
// A ticket shop with four mistakes that rarely show on a healthy cluster. corrected.mjs fixes them.
import { execute } from "./database.mjs"
import { sellTickets } from "./workload.mjs"

const RESERVE = "UPDATE shop.seats SET customer = ?, version = ? WHERE seat = ? IF customer = null AND version = ?"

await sellTickets({
  // Mistake: a retry is "not applied" if the first attempt has taken the seat.
  async reserve(seat, customer, version) {
    const result = await execute(RESERVE, [customer, (version ?? 0) + 1, seat, version])
    return result.wasApplied()
  },

  // Mistake: a plain write is not ordered with the conditional updates of the same row.
  async release(seat) {
    await execute("UPDATE shop.seats SET customer = null WHERE seat = ?", [seat])
  },

  // Mistake: now() gives each retry a new key.
  async charge(customer, amount) {
    await execute("INSERT INTO shop.payments (customer, id, amount) VALUES (?, now(), ?)", [customer, amount])
  },

  // Mistake: a single replica may not have the ticket yet.
  async seatOf(customer) {
    const result = await execute("SELECT seat FROM shop.tickets WHERE customer = ?", [customer], "one")
    return result.first()?.seat
  },
})
