/**
 * The process in the clients' pod. A line on standard input ends a step, and says for how many milliseconds to keep
 * watching. The response is one line with the step's report.
 */

import { lookup } from "node:dns/promises";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { Json } from "../../../../../src/api/types.ts";
import { httpCaller } from "../../bad-days/clients/http.ts";
import { urlOf, type Target } from "../../bad-days/clients/protocol.ts";
import type { Report } from "../report.ts";
import { Fleet } from "./fleet.ts";
import { Traffic } from "./traffic.ts";

const recoveryMsMax = 150_000;
/** Enough for every consumer to learn what expired at the end of a hold. */
const deliveryMs = 3_000;

const target: Target = {
  host: "rollcall",
  ports: { http: 7401, consul: 8500, etcd: 2379, zookeeper: 2181, nacos: 8848, nacosGrpc: 9848 },
  hasTls: true,
  token: process.env["ROLLCALL_TOKEN"]!.trim(),
};
const call = httpCaller(urlOf(target, "http"), target.token, 5_000);
const fleet = new Fleet(target, (await lookup("rollcall-dns")).address);
const traffic = new Traffic(target);
for (let i = 0; i < 3; i += 1) fleet.grow();

/** A hold would move this step's losses into the next step. */
async function holds(): Promise<readonly string[]> {
  const response = await call("GET", "/v1/holds").catch(() => null);
  if (response?.status !== 200) return ["the holds cannot be read"];
  return (JSON.parse(response.body) as Json<"holds">).holds.length > 0 ? ["expiry is still held"] : [];
}

/** Resolves with what has not recovered in time. */
async function settle(): Promise<readonly string[]> {
  const endMs = performance.now() + recoveryMsMax;
  for (;;) {
    const left = [
      ...(await holds()),
      ...[fleet, fleet.queries, traffic.requests].flatMap((part) => part.unsettled),
    ];
    await sleep(deliveryMs);
    if (left.length === 0 || performance.now() > endMs) return left;
  }
}

for await (const aftermathMs of createInterface({ input: process.stdin })) {
  fleet.grow();
  await sleep(Number(aftermathMs));
  const report: Report = { unsettled: await settle(), ...fleet.endStep(), ...(await traffic.endStep()) };
  console.log(JSON.stringify(report));
}
process.exit(0);
