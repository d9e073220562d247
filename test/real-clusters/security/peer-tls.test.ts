/** The steps of "Move a running cluster to TLS" in security.md, on real members. */

import { expect, onTestFinished, test } from "vitest";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { steadyLeader, TestCluster, type ClusterAnswer } from "../../support/clusters/cluster.ts";
import { rollcall } from "../../support/machine/command.ts";
import type { MemberProcess } from "../../support/clusters/member-process.ts";
import { Registry } from "../../../src/client/registry.ts";
import { startStopwatch } from "../../support/time/running-time.ts";
import { waitFor } from "../../support/time/wait-for.ts";

test(
  "members move to TLS and back by rolling restarts, while every write succeeds",
  { timeout: 300_000 },
  async () => {
    const { file } = certificatesFor("n1", "n2", "n3");
    const cluster = await TestCluster.start({ flags: steadyLeader });
    const servers = cluster.members.map(({ clientUrl }) => clientUrl);
    const plain = cluster.member("n1").settings.flags;
    const certificates = (id: string) => ({
      "peer-tls-cert-file": file(`${id}.crt`),
      "peer-tls-key-file": file(`${id}.key`),
      "peer-tls-ca-file": file("ca.crt"),
    });
    const flagsOf = {
      plain: () => plain,
      both: (id: string) => ({ ...plain, ...certificates(id), "peer-tls-mode": "both" }),
      tls: (id: string) => ({
        ...plain,
        ...certificates(id),
        members: plain["members"]!.replaceAll("http:", "https:"),
      }),
    };
    const restart = async (
      mode: keyof typeof flagsOf,
      members: readonly MemberProcess[] = cluster.members,
    ): Promise<void> => {
      for (const member of members) {
        await member.kill("SIGTERM");
        member.settings = { ...member.settings, flags: flagsOf[mode](member.id) };
        member.start();
        await cluster.ready();
      }
    };
    const doctorSays = (isExpected: (text: string) => boolean): Promise<true> =>
      waitFor(
        async () => {
          const { stdout } = await rollcall(["doctor", "--server", servers.join(",")]);
          if (!isExpected(stdout.replaceAll(/\s+/g, " "))) throw new Error(stdout);
          return true as const;
        },
        { what: "doctor says how far the move is", everyMs: 250 },
      );
    const urlsBeginWith = (scheme: string): Promise<boolean> =>
      waitFor(
        async () => {
          const { body } = await cluster.request<ClusterAnswer>(cluster.member("n1"), "GET", "/v1/cluster");
          return body.members.every(({ peerUrl }) => peerUrl.startsWith(scheme));
        },
        { what: `the membership has ${scheme} URLs` },
      );

    const registry = new Registry({ servers });
    const writes = { count: 0, longestMs: 0, failures: [] as unknown[], isOver: false };
    const elapsedMs = startStopwatch();
    const write = async (): Promise<void> => {
      while (!writes.isOver) {
        const startedAtMs = elapsedMs();
        const body = { host: "127.0.0.1", port: 1 + (writes.count % 60_000) };
        await registry
          .call({ method: "PUT", path: "/v1/services/shop/instances/a", body })
          .catch((error: unknown) => writes.failures.push(error));
        writes.count += 1;
        writes.longestMs = Math.max(writes.longestMs, elapsedMs() - startedAtMs);
      }
    };
    const writing = write();
    const stopWriting = async (): Promise<void> => {
      writes.isOver = true;
      await writing;
      await registry.close();
    };
    onTestFinished(stopWriting);

    await restart("both", [cluster.member("n1")]);
    await doctorSays((text) => text.includes("still talk to the others without TLS: n2, n3"));
    await restart("both", cluster.others("n1"));
    await doctorSays((text) => text.includes("All members reach each other with TLS"));
    await restart("tls");
    await urlsBeginWith("https://");
    await doctorSays((text) => text.includes("All is well") && !text.includes("TLS"));
    for (const { settings } of cluster.members)
      expect((await fetch(`http://127.0.0.1:${settings.peerPort}/peer/identity`)).status).toBe(403);

    await restart("both");
    await restart("plain");
    await urlsBeginWith("http://");
    await stopWriting();
    console.log(`${writes.count} writes, the longest took ${Math.round(writes.longestMs)} ms`);
    expect(writes.failures).toEqual([]);
    expect(writes.count).toBeGreaterThan(100);
    // No write has waited for an election timeout.
    expect(writes.longestMs).toBeLessThan(Number(steadyLeader["election-ms"]));
    await cluster.sameState();
  },
);
