/** What rpcx's clients get when they ask by mDNS. test/compatibility/mdns runs one on a network. */

import { decode, encode, type Answer } from "dns-packet";
import { expect, test } from "vitest";
import { respond } from "../../../src/protocols/mdns/announcer.ts";
import { register } from "../../support/values/commands.ts";
import { localCore } from "../../support/clusters/local-core.ts";

test("a query for rpcx's servers is answered with the instances of one service, unless the client knows them", async () => {
  const { core, member } = localCore();
  member.commit(register("10.0.0.5:1", { host: "10.0.0.5", port: 1, metadata: [["group", "a b"]] }, "Arith"));
  member.commit(register("named", { host: "example.com" }, "Arith"));
  member.commit(
    register("长".repeat(70), { host: "fe80::1%eth0", metadata: [["text", "x".repeat(300)]] }, "Arith"),
  );
  member.commit(register("other"));
  const asked = { service: "Arith", address: "10.0.0.9" };
  const ask = async (name: string, answers: Answer[] = []): Promise<Answer[][]> => {
    const query = encode({ type: "query", questions: [{ type: "PTR", name }], answers });
    return (await respond(core, query, asked)).map((response) => decode(response).answers ?? []);
  };
  const textOf = (answers: readonly Answer[]): unknown => {
    const [text] = answers.flatMap((answer) => (answer.type === "TXT" ? [answer.data].flat() : []));
    return JSON.parse(decodeURIComponent(String(text)));
  };
  const found = await ask("_rpcxservices.local");
  expect(found.map(textOf)).toEqual([
    [{ service: "Arith", meta: "group=a+b", service_address: "tcp@10.0.0.5:1" }],
    [{ service_address: "tcp@[fe80::1%eth0]:8080" }],
  ]);
  expect(found[0]?.map(({ type }) => type)).toEqual(["PTR", "SRV", "TXT", "A"]);
  expect(
    await ask(
      "_rpcxservices.local",
      found.flatMap(([pointer]) => pointer ?? []),
    ),
  ).toEqual([]);
  expect(await ask("_http._tcp.local")).toEqual([]);
  expect(await respond(core, Buffer.from("garbage"), asked)).toEqual([]);
});
