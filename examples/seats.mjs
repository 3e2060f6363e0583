// npx belvedere simulate --workload seats.mjs --seeds 20
//
// Checks that a guest whose booking was confirmed keeps the seat. Remove IF NOT EXISTS to see a run fail.
import assert from "node:assert/strict"

/** @returns {import("belvedere").UserWorkload} */
export function workload() {
  /** @type {{ seat: number, guest: string }[]} */
  const promised = []
  return {
    schema: ["CREATE TABLE ks.seats (seat int PRIMARY KEY, guest text)"],
    async step({ client, random }) {
      const [seat, guest] = [random.below(30), random.uuid()]
      const result = await client.execute("INSERT INTO ks.seats (seat, guest) VALUES (?, ?) IF NOT EXISTS", [
        seat,
        guest,
      ])
      if (result.wasApplied()) promised.push({ seat, guest })
    },
    async check(client) {
      for (const { seat, guest } of promised) {
        const { rows } = await client.execute("SELECT guest FROM ks.seats WHERE seat = ?", [seat], {
          consistency: "SERIAL",
        })
        assert.equal(rows[0]?.guest, guest, `seat ${seat} was given away twice`)
      }
    },
  }
}
