import { existsSync, mkdirSync, symlinkSync } from "node:fs";
import { expect, test } from "vitest";
import { readConfiguration } from "../../src/agent/files/folder.ts";
import { reportOf } from "../../src/agent/files/report.ts";
import { folderWith, type Files } from "./folder.ts";

const readFolder = (folder: string) => readConfiguration({ paths: [folder], allowsScripts: false });
const read = (files: Files) => readFolder(folderWith(files));

test("settings add up over the files, and each ignored one is named once", () => {
  const { settings, notes } = read({
    "a.hcl":
      'node_name = "a"\nui = true\nports { "grpc" = 8502, http = 1, https = 8501 }\nnode_meta { Rack = "1" }\nverify_outgoing = true',
    "b.json": {
      Node_Name: "b",
      ui: false,
      ports: { https: -1 },
      node_meta: { row: "2" },
      acl: [{ tokens: { agent: "secret\n" } }],
      verify_server_hostname: false,
    },
  });
  expect(settings).toEqual({
    nodeName: "b",
    httpPort: 1,
    nodeMeta: { Rack: "1", row: "2" },
    agentToken: "secret",
    requiresTls: true,
  });
  expect(notes).toEqual(["These settings are ignored: ports.grpc, ports.https, ui"]);
});

test("only files that end in .json and .hcl are read, also through a link", () => {
  const folder = folderWith({
    "web.txt": 'service { name = "web" }\nservice { name = "db" }',
    "old.json.bak": "{",
    "._a.json": "\0",
    "empty.json": "",
    "B.JSON": "{",
  });
  mkdirSync(`${folder}/sub.json`);
  symlinkSync("web.txt", `${folder}/web.hcl`);
  symlinkSync("nowhere", `${folder}/.#web.hcl`);
  const { services, notes } = readFolder(folder);
  expect(services.map(({ body }) => body.ID)).toEqual(["web", "db"]);
  expect(notes).toEqual([
    expect.stringContaining("B.JSON: skipped"),
    expect.stringContaining("empty.json:1: this file is empty"),
  ]);
  expect(() => readFolder(`${folder}/gone`)).toThrow("gone: cannot be read");
});

test.for([
  ["a.hcl", 'service {\nname = "süd"\ntags = [<<A\nb\nA\n]\n}\n'],
  ["a.json", '{"service":\n{"name":"süd","tags":["b\\n"]}}\n'],
] as const)("%s is read as Windows saves it", ([name, text]) => {
  for (const encoding of ["utf8", "utf16le"] as const)
    expect(
      read({ [name]: Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, encoding) }).services,
    ).toMatchObject([{ body: { Name: "süd", Tags: ["b\n"] } }]);
  expect(() => read({ [name]: Buffer.from(text, "latin1") })).toThrow("line 2 is not UTF-8");
});

test.for([
  ['port = "80"', "port must be a whole number from 0 to 65535, without quotes"],
  ["prot = 80", '"prot" is not a key of service; did you mean "port"?'],
  ['tags = "a"', "tags must be a list"],
  ["id = “a”", "expected a value, such as a text in double quotes, but found the quote “"],
  ["meta { version = 1.10 }", '"version" in meta must be a text'],
  ["connect { sidecar_service {} }", "sidecar_service is not supported"],
  ['check { alias_service = "db" }', "alias_service is not supported"],
  ['check { script = "true" }', "script is not supported: write args"],
  ['check { args = ["true"], interval = "1s" }', "script checks are off"],
  ['check { tcp = "a:1", interval = 10 }', "interval must be a time with its unit"],
  ['check { tcp = "a:1" }', 'Invalid check "service:web": it needs an interval'],
  ['check { http = "a/health", interval = "1s" }', 'Invalid check "service:web": http must be a URL'],
  ['check { id = "serfHealth", ttl = "1s" }', 'Invalid check "serfHealth": this id is reserved'],
])("a service with %s is refused with file and line", ([line, fault]) => {
  expect(() => read({ "a.hcl": `service {\n  name = "web"\n  ${line}\n}` })).toThrow(`a.hcl:3: ${fault}`);
});

test.for([
  ['"ui": true,}', "this is not JSON: remove the comma before }"],
  ["// ui\n}", "this is not JSON: comments are allowed only in HCL"],
  ['"service": {', "this is not JSON: it ends too early"],
  ['"servcie": {}}', '"servcie" is not a setting; did you mean "service"?'],
  ['"Name": "web"}', "Name must be inside of a service or a check"],
  ['"check": {"name": "a", "ttl": "1s", "service_id": "db"}}', 'service_id is "db", but no file has'],
  ['"ports": {"https": 8501}}', "ports.https is not supported"],
  ['"http_config": {"block_endpoints": ["/v1/kv"]}}', "http_config.block_endpoints is not supported"],
  ['"tls": {"defaults": {"tls_min_version": "TLSv1_3"}}}', "tls.defaults.tls_min_version is not supported"],
  ['"verify_outgoing": "true"}', "verify_outgoing must be true or false"],
])("a file with %j is refused with file and line", ([line, fault]) => {
  expect(() => read({ "a.json": `{\n${line}` })).toThrow(`a.json:2: ${fault}`);
});

test("one run names every broken file, and no secret", () => {
  const files = {
    "a.hcl": "acl_token = hunter2",
    "b.json": { check: { name: "a", http: "ftp://u:hunter2@a", interval: "1s" } },
    "c.hcl": " ".repeat(2 ** 20 + 1),
  };
  expect(() => read(files)).toThrow(
    /^(?![^]*hunter2).*a\.hcl:1: .*\n.*b\.json:1: .*\n.*c\.hcl: .*larger than 1 MiB$/,
  );
});

test("the report says what would not work, and runs nothing", () => {
  const trace = `${folderWith()}/ran`;
  const folder = folderWith({
    "a.hcl": `enable_local_script_checks = true
      service { name = "web", port = 80, check { id = "up", ttl = "5s" } }
      service { name = "db", address = "0.0.0.0", check { id = "up", args = ["touch", "${trace}"], interval = "1s" } }
      check { name = "disk", args = ["/no/such/program"], interval = "1s" }
      recursors = ["192.0.2.1"]`,
  });
  expect(reportOf(readFolder(folder)).replaceAll(`${folder}/`, "").split("\n")).toEqual([
    "Read 1 file with 2 services and 2 checks. No check was run.",
    "  service web, port 80: no checks",
    "  service db, port 0: up (script)",
    "  node, and so every service: disk (script)",
    "a.hcl:4: this check would be critical, because /no/such/program is missing or not executable here",
    "a.hcl:5: despite recursors, other domains are not resolved. Send only Consul's domain to the agent",
    "a.hcl:3: no client can reach 0.0.0.0, so the address of the node is used",
    'a.hcl:2: the check "up" is replaced by the one in a.hcl:3, which has the same id',
  ]);
  expect(existsSync(trace)).toBe(false);
});

const many = (count: number, one: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => one(i)).join(",");

test.for([
  ["a.json", `{"service": {"name": "a", "checks": [${many(12_001, () => "{}")}]}}`, "12000 objects"],
  ["b.hcl", `service { name = "a", checks = [${many(12_001, () => "{}")}] }`, "12000 objects"],
  ["c.json", `{"ui": [${many(100_001, () => "0")}]}`, "100000 values"],
  ["d.hcl", many(100_001, () => "ui = 0"), "100000 values"],
] as const)("%s is refused for its number of values before they are read", ([name, text, limit]) => {
  expect(() => read({ [name]: text })).toThrow(`${name}:1: there are more than ${limit}`);
});

test("one file can have all services and checks of a machine", () => {
  const checks = Array.from({ length: 4 }, () => ({
    http: "http://a",
    interval: "1s",
    header: { a: ["b"] },
  }));
  const services = Array.from({ length: 1_000 }, (_, i) => ({ name: `s${i}`, meta: { a: "b" }, checks }));
  expect(read({ "a.json": { services } }).checks).toHaveLength(4_000);
});

test("a setting counts also after thousands of unknown keys, of which only some are named", () => {
  const { settings, notes } = read({ "a.hcl": `${many(5_000, (i) => `k${i} = 1`)}\nnode_name = "a"` });
  expect(settings).toEqual({ nodeName: "a" });
  expect(notes.join()).not.toContain("k4999");
});

test("a link without a target is named as a link", () => {
  const folder = folderWith();
  symlinkSync("gone.txt", `${folder}/a.hcl`);
  for (const path of [folder, `${folder}/a.hcl`])
    expect(() => readFolder(path)).toThrow(
      "a.hcl: cannot be read: it is a link to gone.txt, which does not exist",
    );
});
