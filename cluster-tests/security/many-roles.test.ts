// The creator of a role gets a grant on it. The metadata log must not get all of the creator's grants each time.
import { expect, test, vi } from "vitest"
import { type SecuredNode, securedNode } from "../simulated/secured-node.ts"

async function loggedBy({ cluster, prepareWith }: SecuredNode, statement: string): Promise<string> {
  const propose = vi.spyOn(cluster.node(1).parts.metadata, "propose")
  await prepareWith(statement)
  const logged = JSON.stringify(propose.mock.calls)
  propose.mockRestore()
  return logged
}

test.for(["CREATE ROLE last", "DROP ROLE r1", "GRANT SELECT ON ALL KEYSPACES TO cassandra"])(
  "%s logs nothing about other roles",
  async (statement) => {
    const node = await securedNode()
    await node.prepareWith("CREATE ROLE r1", "CREATE ROLE unrelated")
    const logged = await loggedBy(node, statement)
    expect(logged).toContain('"regranted"')
    expect(logged).not.toContain("unrelated")
  },
)

test("the name of a role or an identity is limited like a partition key", async () => {
  const { ask } = await securedNode()
  const name = "x".repeat(65_536)
  for (const statement of [`CREATE ROLE '${name}'`, `ADD IDENTITY '${name}' TO ROLE 'u'`])
    await expect(ask("cassandra", statement)).rejects.toThrow("Key length of 65536 is longer than maximum of 65535")
})
