/** Recorded keys are instances. Each framework in `frameworks.ts` has at least one. */

import { expect, test } from "vitest";
import { givenMetadata } from "../../../../src/base/lib/reserved.ts";
import { describedInstance } from "../../../../src/protocols/common/keys/described-instance.ts";
import { frameworks } from "../../../../src/protocols/common/keys/frameworks.ts";
import { declarationFault } from "../../../../src/state/registry/declaration.ts";
import { registryLimits } from "../../../../src/state/registry/limits.ts";
import { isServiceName } from "../../../../src/base/lib/names.ts";
import { recordedKeys } from "./recorded-keys.ts";

test("every framework has a recorded key", () => {
  const names = Object.keys(recordedKeys);
  expect(frameworks.map(({ name }) => name).filter((name) => !names.includes(name))).toEqual([]);
});

test.for(Object.entries(recordedKeys))("recognises %s", ([, { key, value, name, declared }]) => {
  const found = describedInstance(key, new TextEncoder().encode(value));
  expect({ ...found?.declared, metadata: givenMetadata(found!.declared) }).toMatchObject(declared);
  expect(`${found?.service}/${found?.id}`).toBe(name);
  expect([found?.service, found?.id].every((part) => isServiceName(part ?? ""))).toBe(true);
  expect(declarationFault(found!.declared, registryLimits)).toBeNull();
});

test.for([
  ["/rpcx_test/Arith", "Arith"],
  ["/lock/694d7c", ""],
  ["/curator/mutex/_c_adaefc0d-lock-0000000001", "127.0.0.1"],
  ["/config/arith/a", `{"id":"a","name":"arith"}`],
  ["/config/arith/a", `{"id":`],
  ["/config/arith/a", `{"id":"b","name":"arith","endpoints":["http://127.0.0.1:24950"]}`],
  ["/microservices/arith/a", `{"id":"a","name":"arith","endpoints":["http://${"h".repeat(300)}:80"]}`],
  ["/rpcx_test/a\nb/tcp@127.0.0.1:80", ""],
  ["/election/0000000001", "10.0.0.5:8080"],
  ["/config/42", "http://10.0.0.5:8080"],
  ["/dubbo/org.example.Greeter/providers/%zz", ""],
  ["/dubbo/org.example.Greeter/configurators/override%3A%2F%2F0.0.0.0%2Forg.example.Greeter", ""],
  ["kitex/registry-etcd/hello/10.0.0.6:8080", `{"network":"tcp","address":"10.0.0.5:8080","weight":10}`],
] as const)("%s is an ordinary key with the value %s", ([key, value]) => {
  expect(describedInstance(key, new TextEncoder().encode(value))).toBeUndefined();
});

test("a setting with only an address stays an ordinary key, so its writer needs no right to a service", () => {
  const key = "settings/db/10.0.0.5:5432";
  expect(describedInstance(key, Buffer.from(`{"Addr":"10.0.0.5:5432"}`))).toBeUndefined();
  expect(describedInstance(key, Buffer.from(`{"Addr":"10.0.0.5:5432","Metadata":null}`))).toBeDefined();
});

test("outside *.rpc, a number with an address is go-zero's only if it is the lease in decimal", () => {
  const lease = 0x1234_5678_9012_3456n;
  const serviceOf = (key: string) => describedInstance(key, Buffer.from("10.0.0.7:8080"), lease)?.service;
  const keys = [`election/${lease.toString(16)}`, "shards/7", `hello/${lease}`, "hello.rpc/7"];
  expect(keys.map(serviceOf)).toEqual([undefined, undefined, "hello", "hello.rpc"]);
});
