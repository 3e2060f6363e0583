// One simulated node with authentication and authorisation enabled, a keyspace `ks`, and an ordinary role `u`.
import type { NodeConfig } from "../../node/settings/config.ts"
import { run as password } from "../../node/security/password-job.ts"
import { OPEN, type SecuritySettings } from "../../node/settings/security-settings.ts"
import { type ClusterOptions, SimulatedCluster } from "../../simulation/cluster/cluster.ts"
import type { ClientOptions, ClientResult, SimulatedClient } from "../../simulation/cluster/simulated-client.ts"

export interface SecuredNode {
  readonly cluster: SimulatedCluster
  client(role: string, remote?: string): SimulatedClient
  ask(role: string, statement: string, options?: ClientOptions): Promise<ClientResult>
  /** Runs setup statements as the superuser. */
  prepareWith(...statements: string[]): Promise<void>
}

export async function securedNode(
  settings: Partial<SecuritySettings> = {},
  config: Partial<NodeConfig> = {},
  options: Partial<ClusterOptions> = {},
): Promise<SecuredNode> {
  const security = {
    ...OPEN,
    hasLogins: true,
    hasPermissions: true,
    superuserPassword: "first",
    hashRounds: 4,
    ...settings,
  }
  const cluster = await SimulatedCluster.start({
    seed: 1,
    nodes: 1,
    simulation: { bodies: { password } },
    configure: () => ({ ...config, security }),
    ...options,
  })
  const client: SecuredNode["client"] = (role, remote = "10.0.0.99:40000") => {
    const made = cluster.client(1)
    Object.assign(made.state, { role, remote })
    return made
  }
  const ask: SecuredNode["ask"] = (role, statement, options) => cluster.wait(client(role).query(statement, options))
  const prepareWith = async (...statements: string[]): Promise<void> => {
    for (const statement of statements) await ask("cassandra", statement)
  }
  await prepareWith(
    "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE ROLE u WITH LOGIN = true AND PASSWORD = 'own'",
  )
  return { cluster, client, ask, prepareWith }
}
