// npx belvedere chaos --profile all --seed 1 --runs 100 --init schema.cql -- node corrected.mjs
//
// The ticket shop of faulty.mjs without its mistakes.
import { types } from "cassandra-driver"
import { execute } from "./database.mjs"
import { sellTickets } from "./workload.mjs"

const RESERVE = "UPDATE shop.seats SET customer = ?, version = ? WHERE seat = ? IF customer = null AND version = ?"

await sellTickets({
  // "Not applied" may be the answer to a retry, so find out who has the seat.
  async reserve(seat, customer, version) {
    const result = await execute(RESERVE, [customer, (version ?? 0) + 1, seat, version])
    if (result.wasApplied()) return true
    const owner = await execute("SELECT customer FROM shop.seats WHERE seat = ?", [seat], "serial")
    return owner.first()?.customer === customer
  },

  // Every write to a seat is conditional.
  async release(seat, customer) {
    await execute("UPDATE shop.seats SET customer = null WHERE seat = ? IF customer = ?", [seat, customer])
  },

  // The application chooses the key, so a retry overwrites the first attempt.
  async charge(customer, amount) {
    const id = types.TimeUuid.now()
    await execute("INSERT INTO shop.payments (customer, id, amount) VALUES (?, ?, ?)", [customer, id, amount])
  },

  // A read at QUORUM overlaps every write at QUORUM.
  async seatOf(customer) {
    const result = await execute("SELECT seat FROM shop.tickets WHERE customer = ?", [customer])
    return result.first()?.seat
  },
})
