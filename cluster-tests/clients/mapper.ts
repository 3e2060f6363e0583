// A sample application that uses the Node.js driver's object mapper. mappers.toolchains.test.ts holds the expected output.
import { once } from "node:events"
import { Client, mapping, types } from "cassandra-driver"

interface Book {
  readonly author: string
  readonly title: string
  readonly edition?: { readonly year: number; readonly publisher: string }
  readonly tags?: readonly string[]
}

/** Asks the test to act on the cluster, and waits until it has (see program-run.ts). */
async function ask(what: string): Promise<void> {
  console.log(`> ${what}`)
  await once(process.stdin, "data")
}

function editions(books: mapping.Result<Book>): string {
  return books
    .toArray()
    .map(({ title, edition }) => `${title} (${edition?.year}, ${edition?.publisher})`)
    .join(", ")
}

const client = new Client({
  contactPoints: [process.argv[2] as string],
  localDataCenter: "datacenter1",
  keyspace: "library",
  queryOptions: { consistency: types.consistencies.quorum, isIdempotent: true },
})
const tables = [
  { name: "books", isView: false },
  { name: "books_by_title", isView: true },
]
const mapper = new mapping.Mapper(client, { models: { Book: { tables } } })
const books = mapper.forModel<Book>("Book")

await mapper.batch([
  books.batching.insert({
    author: "Le Guin",
    title: "The Dispossessed",
    edition: { year: 1974, publisher: "Harper & Row" },
    tags: ["novel"],
  }),
  books.batching.insert({
    author: "Le Guin",
    title: "Lavinia",
    edition: { year: 2008, publisher: "Harcourt" },
    tags: ["novel"],
  }),
])
console.log("by author:", editions(await books.find({ author: "Le Guin" })))
// Without the author in the query, the mapper reads from the view.
console.log("by title:", (await books.find({ title: "Lavinia" })).first()?.author)
await books.update({ author: "Le Guin", title: "Lavinia", tags: mapping.q.append(["myth"]) as unknown as string[] })
console.log("tags:", (await books.get({ author: "Le Guin", title: "Lavinia" }))?.tags?.join(", "))
const again = await books.insert({ author: "Le Guin", title: "Lavinia" }, { ifNotExists: true })
console.log(again.wasApplied() ? "inserted once more" : `not inserted again: it is of ${again.first()?.edition?.year}`)
await ask("kill the node")
await books.insert({ author: "Calvino", title: "Cosmicomics", edition: { year: 1965, publisher: "Einaudi" } })
console.log("without a node:", editions(await books.find({ author: "Calvino" })))
await ask("start it again")
await books.remove({ author: "Le Guin", title: "Lavinia" })
console.log("left:", editions(await books.find({ author: "Le Guin" })))
await client.shutdown()
process.exit(0)
