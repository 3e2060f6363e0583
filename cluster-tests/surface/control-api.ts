// Lists the control API's names from its description. control-api.processes.test.ts checks that the server follows it.
import { Validator } from "@seriousme/openapi-schema-validator"
import { OPENAPI } from "../../cli/local/control/openapi.ts"

export interface Schema {
  readonly properties?: Record<string, Schema>
  readonly items?: Schema
  readonly enum?: readonly string[]
}

interface Body {
  readonly content: { readonly "application/json": { readonly schema: Schema } }
}

export interface Operation {
  /** For example "GET /v1/nodes/{node}". */
  readonly route: string
  readonly operationId: string
  readonly parameters?: readonly { readonly name: string; readonly schema: Schema }[]
  readonly requestBody?: Body
  readonly responses: Readonly<Record<"200" | "4XX", Body>>
}

/** Returns the operations with their references resolved. */
export function describedOperations(): Operation[] {
  const { paths } = new Validator().resolveRefs({ specification: structuredClone(OPENAPI) })
  return Object.entries(paths as Record<string, Record<string, Operation>>).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ ...operation, route: `${method.toUpperCase()} ${path}` })),
  )
}

export function schemaOf(body: Body | undefined): Schema {
  return body?.content["application/json"].schema ?? {}
}

export function controlApiLines(): string[] {
  return describedOperations().flatMap(({ route, operationId, parameters = [], requestBody, responses }) =>
    [
      `operation ${operationId}`,
      ...parameters.flatMap(({ name, schema }) => [name, ...namesIn(schema, name)]).map((name) => `parameter ${name}`),
      ...namesIn(schemaOf(requestBody)).map((name) => `request field ${name}`),
      ...namesIn(schemaOf(responses[200])).map((name) => `field ${name}`),
    ].map((line) => `control route ${route} ${line}`),
  )
}

function namesIn({ properties = {}, items, enum: values }: Schema, path = ""): string[] {
  if (items !== undefined) return namesIn(items, `${path}[]`)
  if (values !== undefined) return values.map((value) => `${path} value ${value}`)
  return Object.entries(properties).flatMap(([key, schema]) => {
    const field = path === "" ? key : `${path}.${key}`
    return [field, ...namesIn(schema, field)]
  })
}
