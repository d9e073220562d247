import { describe, expect, test } from "vitest";
import { commandVersion, versionBefore } from "../../../src/state/common/versions.ts";
import { serve } from "./harness.ts";

const path = "/v1/services/web/instances/a1";

describe.for([versionBefore("conditionalDecisions"), commandVersion])(
  "with commands of version %i",
  (version) => {
    async function start() {
      const served = await serve();
      served.member.commandVersion = version;
      await served.register("a1", { ttlMs: 600_000 });
      return served;
    }

    test("a patch of an override keeps the other fields, and with them the end", async () => {
      const { ask, member } = await start();
      const patch = async (body: object) =>
        (await ask("PATCH", `${path}/override`, { body: { reason: "disk", ...body } })).json.instance
          .override;
      await patch({ weight: 5, endsInMs: 9_000 });
      expect(await patch({ weight: 4 })).toEqual({ weight: 4, reason: "disk" });
      await patch({ status: "down", endsInMs: 60_000 });
      member.advance(5_000);
      expect(await patch({ weight: 3 })).toEqual({
        weight: 3,
        status: "down",
        reason: "disk",
        endsInMs: 55_000,
      });
    });

    test("a status does not end with an earlier trial of a weight", async () => {
      const { ask } = await start();
      await ask("PATCH", `${path}/override`, { body: { weight: 5, reason: "trial", endsInMs: 9_000 } });
      const { json } = await ask("PATCH", `${path}/override`, { body: { status: "down", reason: "disk" } });
      expect(json.instance.override).toEqual({ weight: 5, status: "down", reason: "disk" });
    });

    test.for([
      ["PATCH", "override", { body: { weight: 3, reason: "mine" } }],
      ["DELETE", "override", {}],
      ["DELETE", "drain", {}],
    ] as const)(
      "%s of the %s is refused if the instance has another revision",
      async ([method, part, request]) => {
        const { ask, get } = await start();
        await ask("POST", `${path}/drain`, { body: { waitMs: 0 } });
        const { revision } = (await ask("PUT", `${path}/override`, { body: { weight: 2, reason: "theirs" } }))
          .json;
        const refused = await ask(method, `${path}/${part}?ifRevision=${revision - 1}`, request);
        expect([refused.status, refused.json.code]).toEqual([412, "precondition_failed"]);
        expect((await get(path)).json.revision).toBe(revision);
        expect((await ask(method, `${path}/${part}?ifRevision=${revision}`, request)).json.changed).toBe(
          true,
        );
      },
    );

    test("a split is refused if the present one is not the expected one", async () => {
      const { ask } = await start();
      const put = (body: object) => ask("PUT", "/v1/services/web/settings", { body });
      expect((await put({ trafficSplit: { v1: 90, v2: 10 }, ifTrafficSplit: {} })).status).toBe(200);
      const refused = await put({ trafficSplit: {}, ifTrafficSplit: { v1: 90 } });
      expect([refused.status, refused.json.detail]).toEqual([412, expect.stringMatching(/v1=90.*v2=10/)]);
      const ended = await put({ trafficSplit: {}, ifTrafficSplit: { v2: 10, v1: 90 } });
      expect(ended.json.settings.trafficSplit).toEqual({});
    });
  },
);
