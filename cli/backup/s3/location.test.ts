// These tests only parse settings. They create no client.
import { expect, test } from "vitest"
import { type S3Options, parseLocation } from "./location.ts"

const ENV = {
  AWS_ENDPOINT_URL: "http://127.0.0.1:9000",
  AWS_REGION: "here",
  AWS_ACCESS_KEY_ID: "id",
  AWS_SECRET_ACCESS_KEY: "secret\n",
}

test.each([
  ["s3://data", ""],
  ["s3://data/", ""],
  ["s3://data/a/b", "a/b/"],
  ["s3://data/a %2F?#/", "a %2F?#/"],
])("%s has the prefix '%s'", (text, prefix) => {
  expect(parseLocation(text, {}, ENV)).toEqual({
    bucket: "data",
    prefix,
    endpoint: ENV.AWS_ENDPOINT_URL,
    region: "here",
    credentials: { accessKeyId: "id", secretAccessKey: "secret" },
  })
})

test("flags take precedence over variables", () => {
  const options = { endpoint: "http://127.0.0.1:9001", region: "there" }
  expect(parseLocation("s3://data", options, ENV)).toMatchObject(options)
})

test.each<[string, S3Options, string]>([
  ["directory", {}, "not of the form"],
  ["s3:/data", {}, "not of the form"],
  ["s3:///prefix", {}, "not of the form"],
  ["s3://data/a\n", {}, "not of the form"],
  ["s3://data//a", {}, "segment"],
  ["s3://data/a/..", {}, "segment"],
  ["s3://data", { endpoint: "" }, "endpoint must be"],
  ["s3://data", { endpoint: "localhost:9000" }, "endpoint must be"],
  ["s3://data", { endpoint: "http://id:secret@localhost" }, "endpoint must be"],
  ["s3://data", { region: "a/b" }, "region"],
])("%j with %j is rejected", (text, options, message) => {
  expect(() => parseLocation(text, options, ENV)).toThrow(message)
})
