import { expect, test } from "vitest"
import { featuresIn } from "./dialect-features.ts"

const DESCRIBED = `CREATE TABLE k.t (
    k int PRIMARY KEY,
    check frozen<check>,
    s int static CHECK s < 5,
    "V" text CHECK NOT NULL AND REGEXP() = 'a;\n,'
) WITH comment = '\n x int CHECK x > 0'
    AND tombstone_gc = {'mode': 'repair'};
COMMENT ON TABLE k.t IS 'tt';
SECURITY LABEL ON TABLE k.t IS 'x';
COMMENT ON COLUMN k.t.s IS 'it''s';`

test("constraints, annotations and ScyllaDB's options become statements", () => {
  expect(featuresIn(DESCRIBED, "k", new Set(["t"])).map(({ text }) => text)).toEqual([
    'ALTER TABLE "k"."t" ALTER "s" CHECK s < 5',
    `ALTER TABLE "k"."t" ALTER "V" CHECK NOT NULL AND REGEXP() = 'a;\n,'`,
    `ALTER TABLE "k"."t" WITH tombstone_gc = {'mode': 'repair'}`,
    "SECURITY LABEL ON TABLE k.t IS 'x'",
    "COMMENT ON COLUMN k.t.s IS 'it''s'",
  ])
})
