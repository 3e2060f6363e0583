import { InvalidRequestError } from "../errors.ts"
import type { DeleteStatement } from "../language/ast-dml.ts"
import { checkConditional, compileConditions } from "./cas-conditions.ts"
import { checkConditionalDelete } from "./cas-request.ts"
import type { CompileContext, TermContext } from "../terms/term.ts"
import { WriteAttributes } from "./write-attributes.ts"
import { compileDeletion } from "./write-operations.ts"
import { ModificationPlan } from "./write-plan.ts"
import { findColumn, findWritableTable, isKeyColumn } from "./write-table.ts"
import { compileWriteWhere, restrictedColumns } from "./write-where.ts"

export function compileDelete(statement: DeleteStatement, compileContext: CompileContext): ModificationPlan {
  const table = findWritableTable(statement.table, compileContext)
  const context: TermContext = { ...compileContext, table }
  const conditions = compileConditions(table, statement, context)
  const operations = statement.targets.map((target) => {
    const column = findColumn(table, target.column)
    if (isKeyColumn(column))
      throw new InvalidRequestError(`Invalid identifier ${column.name} for deletion (should not be a PRIMARY KEY part)`)
    return compileDeletion(target, table, context)
  })
  const attributes = new WriteAttributes(statement.using, table, context)
  const target = compileWriteWhere(table, statement, context)
  if (statement.ifExists) checkConditional(table, attributes.hasTimestamp)
  // With conditions, `checkConditionalDelete` rejects a range.
  const isRange = restrictedColumns(target) < table.clustering.length
  if (isRange && conditions === null && operations.some(({ column }) => column.kind !== "static"))
    throw new InvalidRequestError("Range deletions are not supported for specific columns")
  const deletes = operations.length === 0
  const definition = {
    table,
    target,
    attributes,
    operations,
    marksRows: false,
    deletes,
    isDelete: true,
    simple: null,
    conditions,
  }
  const plan = new ModificationPlan(definition, compileContext.variables)
  checkConditionalDelete(plan)
  return plan
}
