/** What holds for every response, whatever the service, the type, the size and the transport. */

import { decode, DNSSEC_OK, encode, type Answer, type OptAnswer } from "dns-packet";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { hostLookups } from "../../../src/base/net/host-lookups.ts";
import { respond } from "../../../src/protocols/dns/messages.ts";
import { readerOf } from "../../../src/serving/access/identity.ts";
import { localCore } from "../../support/clusters/local-core.ts";
import { seededRandom } from "../../support/random.ts";
import { register } from "../../support/values/commands.ts";

const v4 = (machine: number): string => `10.0.${machine >> 8}.${machine & 255}`;
const v6 = (machine: number): string => `2001:db8::${(1 + machine).toString(16)}`;
const hostKinds = {
  v4: (machine: number) => ({ host: v4(machine), addresses: [v4(machine)] }),
  v6: (machine: number) => ({ host: v6(machine), addresses: [v6(machine)] }),
  name: (machine: number) => ({ host: `m${machine}.v4.example`, addresses: [v4(machine)] }),
  both: (machine: number) => ({ host: `m${machine}.both.example`, addresses: [v4(machine), v6(machine)] }),
};

/** Instances that are alike. A small group beside a large one is what a cut before the filter loses. */
const aGroup = fc.record({
  count: fc.constantFrom(1, 2, 30, 120),
  machines: fc.constantFrom(1, 10, 1_000),
  kind: fc.constantFrom("v4", "v6", "name", "both"),
  status: fc.constantFrom("up", "up", "down", "draining"),
  version: fc.constantFrom("v1", "v2"),
  tags: fc.subarray(["blue"]),
});
const aQuery = fc.record({
  type: fc.constantFrom("A", "AAAA", "SRV"),
  isTagged: fc.boolean(),
  transport: fc.constantFrom("udp", "tcp"),
  edns: fc.option(fc.record({ size: fc.constantFrom(100, 1_232, 8_192, 65_535), asksDnssec: fc.boolean() })),
});

test("a response is well-formed, has only instances that are up, and is empty only if none matches", async () => {
  const lookups = vi.spyOn(hostLookups, "addressesOf").mockImplementation((host) => {
    const { addresses } = hostKinds[host.includes("both") ? "both" : "name"](Number.parseInt(host.slice(1)));
    return Promise.resolve(addresses.map((address) => ({ address, family: address.includes(":") ? 6 : 4 })));
  });
  onTestFinished(() => lookups.mockRestore());
  const property = fc.property(
    fc.array(aGroup, { minLength: 1, maxLength: 4 }),
    fc.boolean(),
    fc.array(aQuery, { minLength: 12, maxLength: 12 }),
    async (groups, isV2AtZero, queries) => {
      const { core, member } = localCore({ random: seededRandom(1) });
      const all = groups.flatMap(({ count, machines, kind, ...alike }, group) =>
        Array.from({ length: count }, (_, i) => ({
          ...alike,
          ...hostKinds[kind](group * 1_000 + (i % machines)),
          port: 1 + group * 1_000 + i,
        })),
      );
      for (const { host, port, status, tags, version } of all)
        member.commit(register(`i${port}`, { host, port, status, tags, version }));
      const changes = { trafficSplit: isV2AtZero ? [["v2", 0] as const] : [] };
      member.commit({ kind: "setSettings", namespace: "default", service: "web", changes });

      for (const { type, isTagged, transport, edns } of queries) {
        const questions = [
          { name: `${isTagged ? "blue." : ""}Web.service.consul`, type, class: "IN" as const },
        ];
        const opt = {
          type: "OPT",
          name: ".",
          udpPayloadSize: edns?.size,
          flags: edns?.asksDnssec ? DNSSEC_OK : 0,
        };
        const query = encode({ id: 7, questions, additionals: edns === null ? [] : [opt as OptAnswer] });
        const options = { core, domains: ["consul"], datacenter: "dc1" };
        const bytes = (await respond(query, { transport, address: "" }, readerOf(null), options))!;
        const response = decode(bytes);
        expect(decode.bytes).toBe(bytes.length);
        expect(bytes.length).toBeLessThanOrEqual(
          transport === "udp" ? Math.max(512, edns?.size ?? 0) : 65_535,
        );
        expect(response).toMatchObject({ id: 7, flag_aa: true, questions });
        expect(response.additionals?.filter((one) => one.type === "OPT")).toHaveLength(Number(edns !== null));

        const up = all.filter((one) => one.status === "up" && (!isTagged || one.tags.length > 0));
        const stable = up.filter(({ version }) => version === "v1");
        const called = isV2AtZero && stable.length > 0 ? stable : up;
        const addresses = called.flatMap((one) => one.addresses);
        const wanted = new Set<unknown>(
          type === "SRV"
            ? called.map(({ port }) => port)
            : addresses.filter((one) => one.includes(":") === (type === "AAAA")),
        );
        const got = (response.answers ?? []).map(valueOf);
        expect(
          got.filter((one) => !wanted.has(one)),
          "it lists what it must not",
        ).toEqual([]);
        expect(new Set(got).size).toBe(got.length);
        const count = Math.min(wanted.size, edns?.asksDnssec ? 100 : 1_000);
        expect(got.length > 0, "it is empty, but an instance matches").toBe(count > 0);
        expect(response.flag_tc, "it lacks instances, and does not say so").toBe(got.length !== count);
        expect(response.flag_tc && transport === "tcp").toBe(false);
        expect(response).toMatchObject({ rcode: up.length > 0 ? "NOERROR" : "NXDOMAIN" });
      }
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 40, endOnFailure: true });
});

function valueOf(answer: Answer): unknown {
  return answer.type === "SRV" ? answer.data.port : "data" in answer && answer.data;
}
