import { InvalidRequestError } from "../errors.ts"
import type { UpdateStatement } from "../language/ast-dml.ts"
import { checkConditional, compileConditions } from "./cas-conditions.ts"
import { SimpleWrite } from "./simple-write.ts"
import type { CompileContext, TermContext } from "../terms/term.ts"
import { WriteAttributes } from "./write-attributes.ts"
import { compileAssignment } from "./write-operations.ts"
import { ModificationPlan } from "./write-plan.ts"
import { findColumn, findWritableTable, isKeyColumn } from "./write-table.ts"
import { compileWriteWhere } from "./write-where.ts"
import { dialectOf } from "../../data/schema/dialect.ts"
import { Increments } from "./increments.ts"

export function compileUpdate(
  statement: UpdateStatement,
  compileContext: CompileContext,
  isInTransaction = false,
): ModificationPlan {
  const table = findWritableTable(statement.table, compileContext)
  const context: TermContext = { ...compileContext, table }
  const attributes = new WriteAttributes(statement.using, table, context)
  const isConditional = statement.ifExists || statement.conditions.length > 0
  const increments =
    isInTransaction || (isConditional && dialectOf(context.functions).hasConditionalIncrements)
      ? new Increments(isInTransaction)
      : null
  const conditions = compileConditions(table, statement, context)
  const operations = statement.assignments.map((assignment) => {
    const column = findColumn(table, assignment.column)
    if (isKeyColumn(column)) throw new InvalidRequestError(`PRIMARY KEY part ${column.name} found in SET part`)
    return increments?.compile(assignment, column, table, context) ?? compileAssignment(assignment, table, context)
  })
  const target = compileWriteWhere(table, statement, context)
  if (statement.ifExists) checkConditional(table, attributes.hasTimestamp)
  const simple = attributes.areDefaults ? SimpleWrite.of(table, target, operations, false) : null
  return new ModificationPlan(
    { table, target, attributes, operations, marksRows: false, deletes: false, simple, conditions },
    compileContext.variables,
  )
}
