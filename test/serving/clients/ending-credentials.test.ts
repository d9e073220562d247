import { PassThrough } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { showingWindowMs } from "../../../src/api/diagnosis/teams.ts";
import { clientLimits } from "../../../src/serving/clients/clients.ts";
import { endingAmong } from "../../../src/serving/clients/ending-credentials.ts";
import type { Certificate } from "../../../src/serving/access/identity.ts";
import { policies } from "../../../src/serving/policy.ts";
import { aToken } from "../../guarantees/world.ts";
import { aRequest, localCore } from "../../support/clusters/local-core.ts";

const [minuteMs, dayMs] = [60_000, 86_400_000];

/** Two members with the token `shop`, whose secret is `old`, and after the rotation `new`. */
function start() {
  vi.useFakeTimers({ toFake: ["performance", "Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const cores = [0, 1].map(() => localCore({ tokens: [{ ...aToken("old"), name: "shop" }] }).core);
  const show = (shown: string | readonly Certificate[], { member = 0, address = "10.0.0.9" } = {}) => {
    const credentials = () =>
      typeof shown === "string"
        ? { token: shown, certificateName: null }
        : { token: null, certificateName: "shop", chain: shown };
    return cores[member]!.identify(
      { ...aRequest(new PassThrough()), address, credentials },
      policies.listServices,
    );
  };
  const rotate = (): void => {
    for (const core of cores)
      core.setTokens([
        { ...aToken("new"), name: "shop" },
        { ...aToken("old"), name: "shop-old" },
      ]);
  };
  const found = () => endingAmong(cores.flatMap((core) => core.endingCredentials.report().uses));
  const named = () =>
    found().inUse.map(({ token, reason, addresses }) => `${token} ${reason} ${addresses.join()}`);
  return { cores, show, rotate, found, named };
}

const lagging = ["shop previous_secret 10.0.0.9"];

function certificate(fingerprint: string, daysLeft: number, days = 365): Certificate {
  const expiresAtMs = Date.now() + daysLeft * dayMs;
  return { fingerprint, validFromMs: expiresAtMs - days * dayMs, expiresAtMs };
}

test("a client that shows its token every five minutes is named from the rotation on, until it falls silent", () => {
  const { show, rotate, named } = start();
  show("old");
  expect(named()).toEqual([]);
  rotate();
  for (let round = 0; round < 4; round += 1) {
    vi.advanceTimersByTime(5 * minuteMs);
    show("new", { address: "10.0.0.10" });
    expect(named()).toEqual(lagging);
    show("old");
  }
  vi.advanceTimersByTime(showingWindowMs);
  expect(named()).toEqual([]);
});

test.for([0, 1])("a client is no longer named once it has shown the new secret to member %i", (member) => {
  const { show, rotate, found } = start();
  rotate();
  show("old");
  vi.advanceTimersByTime(minuteMs);
  show("new", { member });
  expect(found()).toEqual({ inUse: [], unsureMs: showingWindowMs - minuteMs });
});

test("a program with the new secret does not hide another one at the same address", () => {
  const { show, rotate, named } = start();
  rotate();
  show("new", { member: 1 });
  vi.advanceTimersByTime(5 * minuteMs);
  show("old");
  vi.advanceTimersByTime(5 * minuteMs);
  show("new");
  expect(named()).toEqual(lagging);
});

test("a silent connection is named until it shows the new secret", () => {
  const { show, rotate, named } = start();
  const connection = show("old").subscribe();
  rotate();
  vi.advanceTimersByTime(dayMs);
  expect(named()).toEqual(lagging);
  connection.bind(show("new"));
  expect(named()).toEqual([]);
});

test("a certificate is named if it or its CA expires soon or is being replaced, unless its life is short", () => {
  const { cores, show, rotate, named } = start();
  rotate();
  cores[0]!.endingCredentials.cas = [{ fingerprint: "old CA", nameAndKey: "old", isPrevious: true }];
  const ca = certificate("CA", 3_000, 3_650);
  show([certificate("a", 300), ca], { address: "lasting" });
  show([certificate("b", 0.1, 1), ca], { address: "short" });
  show([certificate("c", 3), ca], { address: "own" });
  show([certificate("d", 300), certificate("ending CA", 3)], { address: "ca" });
  show([certificate("e", 300), certificate("old CA", 300)], { address: "previous" });
  expect(named()).toEqual(["shop certificate_expires ca,own", "shop previous_ca previous"]);
});

test("a client that keeps its certificate is no longer named once the new CA has signed its intermediate CA", () => {
  const { cores, show, named } = start();
  cores[0]!.endingCredentials.cas = [{ fingerprint: "old CA", nameAndKey: "old", isPrevious: true }];
  const chainTo = (ca: string) => ["own", `team from ${ca}`, ca].map((name) => certificate(name, 300));
  for (const address of ["moves", "stays"]) show(chainTo("old CA"), { address });
  vi.advanceTimersByTime(minuteMs);
  show(chainTo("new CA"), { address: "moves" });
  show(chainTo("old CA"), { address: "stays" });
  expect(named()).toEqual(["shop previous_ca stays"]);
});

test("a client with ever new certificates keeps a bounded record, and that of its open connection", () => {
  const { cores, show, named } = start();
  show([certificate("connected", 3)]).subscribe();
  for (let i = 0; i < 100; i += 1) {
    vi.advanceTimersByTime(1);
    show([certificate(String(i), 300)]);
  }
  expect(cores[0]!.endingCredentials.report().uses).toHaveLength(clientLimits.credentialsPerClient);
  expect(named()).toEqual(["shop certificate_expires 10.0.0.9"]);
});
