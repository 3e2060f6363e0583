import { expect, test } from "vitest"
import { withExamined } from "../../lifecycle/recompile-view.ts"
import { SchemaSandbox } from "../../schema/testing-schema.ts"
import { viewAggregates } from "./view-aggregates.ts"

function newSandbox(): SchemaSandbox {
  const sandbox = new SchemaSandbox()
  sandbox.functions = {
    ...sandbox.functions,
    hasViewExtensions: true,
    scripts: { compile: () => () => null, begin() {} },
  }
  sandbox.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
  sandbox.run("CREATE TABLE ks.t (k int PRIMARY KEY, x double, s text)")
  return sandbox
}

test("only a view of an earlier release calls a user-defined overload of round", () => {
  const sandbox = newSandbox()
  sandbox.run(
    "CREATE FUNCTION ks.round (x double, n int) CALLED ON NULL INPUT RETURNS double LANGUAGE java AS 'return x;'",
  )
  sandbox.run("CREATE MATERIALIZED VIEW ks.v AS SELECT round(avg(x), 2) FROM ks.t")
  const current = sandbox.schema.table("ks", "v")!
  const { needsSqlViews: _, ...earlier } = current.view!
  const called = [current, { ...current, view: earlier }].map(
    (view) => viewAggregates(view, sandbox.schema).expressions[1]!.name,
  )
  expect(called).toEqual(["system.round(system.avg(x), 2)", "ks.round(system.avg(x), 2)"])
})

test("only a view of an earlier release calls a user-defined lower", () => {
  const sandbox = newSandbox()
  sandbox.run("CREATE MATERIALIZED VIEW ks.before AS SELECT max(lower(s)) FROM ks.t")
  sandbox.run("CREATE FUNCTION ks.lower (s text) CALLED ON NULL INPUT RETURNS text LANGUAGE java AS 'return s;'")
  sandbox.run("CREATE MATERIALIZED VIEW ks.after AS SELECT max(lower(s)) FROM ks.t")
  const before = sandbox.schema.table("ks", "before")!
  const after = sandbox.schema.table("ks", "after")!
  const { callsNative: _, ...groups } = before.view!.groups!
  const called = [before, after, { ...before, view: { ...before.view!, groups } }].map(
    (view) => viewAggregates(view, sandbox.schema).expressions[1]!.name,
  )
  expect(called).toEqual(["system.max(system.lower(s))", "system.max(system.lower(s))", "system.max(ks.lower(s))"])
  expect([before.view?.needsSqlViews, after.view?.needsSqlViews]).toEqual([undefined, true])
})

test("a view that calls a user-defined lower is not compiled again to call the native one", () => {
  const sandbox = newSandbox()
  sandbox.run("CREATE MATERIALIZED VIEW ks.v AS SELECT max(lower(s)) FROM ks.t")
  const earlier = JSON.stringify(sandbox.descriptor, (name, value) => (name === "callsNative" ? undefined : value))
  const refusalAfter = (...statements: string[]): string | undefined => {
    sandbox.descriptor = JSON.parse(earlier)
    for (const text of statements) sandbox.run(text)
    const { schema, descriptor, nowMicros, functions } = sandbox
    const context = {
      schema,
      nowMicros,
      newUuid: () => crypto.randomUUID(),
      functions: { ...functions, featureLevel: 13 },
    }
    sandbox.descriptor = withExamined(descriptor, sandbox.table("v"), context)
    return sandbox.table("v").recompilation?.refusal
  }
  expect(refusalAfter()).toBeUndefined()
  expect(
    refusalAfter("CREATE FUNCTION ks.lower (s text) CALLED ON NULL INPUT RETURNS text LANGUAGE java AS 'return s;'"),
  ).toBe("it would call the native function lower instead of the user-defined one")
})
