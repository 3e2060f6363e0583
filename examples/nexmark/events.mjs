// A seeded stream of auction events. Of every 50, one is a new person, three are new auctions and 46 are bids. Half of
// the references go to a popular person or auction, and the others to a recent one.
import { types } from "cassandra-driver"

/** @typedef {{ table: string, row: { id: number } & Record<string, number | string> }} Event */

/** The stream starts shortly before midnight, so that a short one covers two days. */
const START_MS = Date.UTC(2025, 0, 1, 23, 59, 40)
const RECENT = 100
const LABELS = 10_000
const NAMES = ["Ada", "Bo", "Chen", "Dara", "Emil", "Farah"]
const CITIES = { AZ: "Tucson", CA: "Fresno", ID: "Boise", OR: "Salem", WA: "Tacoma", WY: "Casper" }
const CHANNELS = ["Apple", "Google", "Facebook", "Baidu"]

/**
 * Yields `count` events, whose times are `intervalMs` apart.
 * @param {number} count
 * @returns {Generator<Event>}
 */
export function* events(count, seed = 1, intervalMs = 10) {
  const random = new Random(seed)
  let [people, auctions, bids] = [0, 0, 0]
  for (let index = 0; index < count; index++) {
    const at = START_MS + index * intervalMs
    if (index % 50 === 0) {
      yield { table: "people", row: { id: people++, at, ...person(random) } }
    } else if (index % 50 <= 3) {
      const [seller, expires] = [random.reference(people), at + (1 + random.below(2000)) * intervalMs]
      yield { table: "auctions", row: { id: auctions++, at, seller, expires, ...listing(random) } }
    } else {
      const [auction, bidder] = [random.reference(auctions), random.reference(people)]
      yield { table: "bids", row: { id: bids++, at, auction, bidder, ...bid(random) } }
    }
  }
}

/**
 * Yields the rows of the lookup table that `count` events can refer to.
 * @param {number} count
 * @returns {Generator<Event>}
 */
export function* labels(count) {
  for (let id = 0; id < Math.min(LABELS, 3 * Math.ceil(count / 50)); id++)
    yield { table: "labels", row: { id, label: `label ${id}` } }
}

/**
 * Inserts the events, with 64 requests in flight. The coordinator adds the time at which it received each bid.
 * @param {import("cassandra-driver").Client} client
 * @param {IterableIterator<Event>} stream
 */
export async function insert(client, stream) {
  const send = async () => {
    for (const { table, row } of stream) {
      const columns = Object.keys(row)
      const terms = columns.map(() => "?")
      if (table === "bids") {
        columns.push("received")
        terms.push("current_timestamp()")
      }
      const query = `INSERT INTO nexmark.${table} (${columns.join()}) VALUES (${terms.join()})`
      await client.execute(query, Object.values(row), { prepare: true, consistency: types.consistencies.quorum })
    }
  }
  await Promise.all(Array.from({ length: 64 }, send))
}

/** @param {Random} random */
function person(random) {
  const [state, city] = random.pick(Object.entries(CITIES))
  const [email, card] = [`${random.text(8)}@example.com`, String(random.below(1e9))]
  return { name: random.pick(NAMES), email, card, city, state, extra: random.text(140) }
}

/** @param {Random} random */
function listing(random) {
  const price = random.price()
  return {
    item: random.text(20),
    description: random.text(100),
    initial_bid: price,
    reserve: price + random.price(),
    category: 10 + random.below(5),
    extra: random.text(330),
  }
}

/** @param {Random} random */
function bid(random) {
  const number = random.below(1000)
  const path = `${random.text(4)}/${random.text(4)}/${random.text(4)}`
  const parameters = random.pick(["", `&channel_id=${number}`, `&channel_id=${number}&page=2`])
  return {
    price: random.price(),
    channel: random.below(2) === 0 ? random.pick(CHANNELS) : `channel-${number}`,
    url: `https://example.com/${path}/item?view=1${parameters}`,
    extra: random.text(60),
  }
}

/** A linear congruential generator, of which only the high bits are used. */
export class Random {
  #state

  /** @param {number} seed */
  constructor(seed) {
    this.#state = seed
  }

  /** @param {number} limit */
  below(limit) {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0
    return Math.floor((this.#state / 2 ** 32) * limit)
  }

  /**
   * @template T
   * @param {readonly T[]} choices
   * @returns {T}
   */
  pick(choices) {
    return choices[this.below(choices.length)]
  }

  /** @param {number} length */
  text(length) {
    return Array.from({ length }, () => String.fromCharCode(97 + this.below(26))).join("")
  }

  /** Returns a price from 100 to 100,000,000, evenly spread on a logarithmic scale. */
  price() {
    return Math.round(10 ** (2 + this.below(6001) / 1000))
  }

  /**
   * Returns one of the first `count` ids.
   * @param {number} count
   */
  reference(count) {
    const last = count - 1
    return last - (this.below(2) === 0 ? last % RECENT : this.below(Math.min(count, RECENT)))
  }
}
