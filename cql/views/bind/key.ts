// The PRIMARY KEY and CLUSTERING ORDER BY of a view. Their names are those of the view's own columns. Over a join they
// may also name any column of its tables (`Selection.keyName`).
import { InvalidRequestError } from "../../errors.ts"
import { type CreateViewStatement, QUALIFIER_MARK } from "../../language/ast-schema.ts"
import { Join } from "../plan/join.ts"
import { type Operator, type Output, operatorsIn } from "../plan/operator.ts"

/** The primary key has no columns if it is to be derived. */
export type Key = Pick<CreateViewStatement, "primaryKey" | "clusteringOrder">

export const NO_KEY: Key = { primaryKey: { partitionKey: [], clustering: [] }, clusteringOrder: [] }

/** Replaces `t.a` with the name under which the plan selects it. Throws InvalidRequestError. */
export function bindKey(statement: CreateViewStatement, plan: Operator & { outputs?: readonly Output[] }): Key {
  const { alias, baseTable, unnest } = statement
  const isJoin = alias === undefined && operatorsIn(plan).some((each) => each instanceof Join)
  const table = alias ?? baseTable.name
  return withKeyNames(statement, (name) => {
    const [qualifier, column] = name.split(QUALIFIER_MARK)
    if (column === undefined || isJoin) return name
    if (qualifier !== table && qualifier !== unnest?.alias)
      throw new InvalidRequestError(
        `Undefined column name ${qualifier}.${column}: the table in FROM is called ${table}`,
      )
    return plan.outputs?.find(({ node }) => node.kind === "column" && node.name === column)?.name ?? column
  })
}

export function withKeyNames({ primaryKey, clusteringOrder }: Key, replace: (name: string) => string): Key {
  return {
    primaryKey: { partitionKey: primaryKey.partitionKey.map(replace), clustering: primaryKey.clustering.map(replace) },
    clusteringOrder: clusteringOrder.map((each) => ({ ...each, column: replace(each.column) })),
  }
}

export function isGiven({ primaryKey }: Key): boolean {
  return primaryKey.partitionKey.length > 0
}
