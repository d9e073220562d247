// Connections without a subscription. `guarantees/` has the subscribers and readers of each protocol.

import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { aWorld } from "../../guarantees/world.ts";

async function aFollower() {
  const { follower } = await aWorld(["etcd"], [], { withoutLeaderMsMax: 0 });
  const afterReadAndWrite = async () =>
    [
      await follower.ask("GET", "/v1/services"),
      await follower.ask("PUT", "/v1/services/web/instances/a", { host: "127.0.0.1", port: 1 }),
    ].map(({ headers }) => headers.get("connection"));
  return { member: follower.member, ...follower.at("etcd"), afterReadAndWrite };
}

test("a member that is cut off closes a connection after a failed request, and keeps its stale readers", async () => {
  const { member, afterReadAndWrite } = await aFollower();
  member.cutOff();
  expect(await afterReadAndWrite()).toEqual(["keep-alive", "close"]);
});

test("a member that is behind closes connections only if another one is better off", async () => {
  const { member, afterReadAndWrite } = await aFollower();
  member.givenDownReason = { kind: "behind", isOtherBetter: false };
  expect(await afterReadAndWrite()).toEqual(["keep-alive", "keep-alive"]);
  // Another member, because this one would close the idle connection just when the next request uses it.
  const worse = await aFollower();
  worse.member.givenDownReason = { kind: "behind", isOtherBetter: true };
  expect(await worse.afterReadAndWrite()).toEqual(["close", "close"]);
});

test("a read that cannot state its age fails at a member that is behind, but not at one that only cannot forward", async () => {
  const { follower } = await aWorld(["eureka"]);
  const statuses = [];
  for (const kind of ["behind", "cannotForward"] as const) {
    follower.member.givenDownReason = { kind, isOtherBetter: true };
    statuses.push((await follower.ask("GET", "/eureka/apps")).status);
  }
  expect(statuses).toEqual([503, 200]);
});

test("idle HTTP and gRPC connections are closed, so that the next heartbeat goes to a better member", async () => {
  const { member, ports } = await aFollower();
  const [http, grpc] = [connect(ports[0]!, "127.0.0.1"), connectHttp2(`http://127.0.0.1:${ports[0]}`)];
  onTestFinished(() => {
    http.destroy();
    grpc.destroy();
  });
  http.write("GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n");
  await Promise.all([once(http, "data"), once(grpc, "remoteSettings")]);
  member.givenDownReason = { kind: "cannotForward", isOtherBetter: true };
  await Promise.all([once(http, "close"), once(grpc, "goaway")]);
  expect((await fetch(`http://127.0.0.1:${ports[0]}/health`)).status).toBe(503);
});

test("a removed member does not tell a stale reader that there is no leader, which is final for etcd's watches", async () => {
  const { follower } = await aWorld(["eureka"]);
  follower.member.givenDownReason = { kind: "removed", isOtherBetter: true };
  expect(await (await follower.ask("GET", "/eureka/apps")).json()).toMatchObject({ code: "unavailable" });
});
