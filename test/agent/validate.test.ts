/** `agent validate` refuses what the start or the members would refuse. */

import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import { validate } from "../../src/agent/validate.ts";
import { folderWith } from "./folder.ts";

const check = (settings: object, server: string[] = []) =>
  validate({ paths: [folderWith({ "a.json": settings })], server });

test.for<[string, object]>([
  ["The CA file", { ca_file: `${import.meta.dirname}/missing.pem` }],
  ["a part of the path is a file", { data_dir: `${import.meta.filename}/data` }],
  ["this machine does not have this address", { client_addr: "203.0.113.77" }],
  ["the same port", { ports: { http: 8600 } }],
  ["The name of the node", { node_name: ".." }],
  ["In node_meta", { node_meta: { "rollcall.a": "b" } }],
])("settings that cannot work are refused: %s", async ([message, settings]) => {
  await expect(check(settings)).rejects.toThrow(message);
});

test("a new data folder and Consul's own domain are fine, and nothing is created", async () => {
  const folder = folderWith();
  expect(await check({ data_dir: `${folder}/a/b`, domain: "consul" })).not.toContain("despite");
  expect(readdirSync(folder)).toEqual([]);
});

test("a CA file beside a member without TLS gets a warning", async () => {
  expect(await check({ ca_file: "ca.pem" }, ["http://127.0.0.1:1"])).toContain("without TLS");
});
