/** Requests to Eureka's API in other forms. */

import { test } from "vitest";
import { defaultConfig } from "../../../src/base/config/options.ts";
import { gatewayRoutes } from "../../../src/member/gateways.ts";
import { serve } from "../../protocols/native/harness.ts";
import { expectSameResults, type Request, type Story } from "../forms.ts";
import { startEureka } from "../links/servers.ts";

function stories(n: number): Record<string, Story> {
  const [app, id] = [`APP${n}`, `${n}.10`];
  const instance = {
    instanceId: id,
    app,
    hostName: "web.example.com",
    ipAddr: "127.0.0.1",
    vipAddress: `vip${n}`,
    status: "STARTING",
    port: { $: 8080, "@enabled": "true" },
    securePort: { $: 8443, "@enabled": false },
    countryId: 2,
    dataCenterInfo: { "@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo", name: "MyOwn" },
    leaseInfo: { renewalIntervalInSecs: 20, durationInSecs: 600 },
    metadata: { version: "1.10", build: 2, canary: "true" },
    lastDirtyTimestamp: 1_797_526_069_921,
  };
  const register: Request = { method: "POST", path: `/eureka/apps/${app}`, json: { instance } };
  const reads = [{ method: "GET", path: register.path }];
  const cleanUp = [id, instance.hostName].map((one) => ({
    method: "DELETE",
    path: `${register.path}/${one}`,
  }));
  const story = (method: string, path: string, query?: Request["query"]): Story => ({
    before: [register],
    request: { method, path: `/eureka/${path}`, ...(query && { query }) },
    reads: method === "GET" ? [] : reads,
    cleanUp,
  });
  return {
    application: story("GET", `apps/${app}`),
    instance: story("GET", `apps/${app}/${id}`),
    "by id": story("GET", `instances/${id}`),
    vip: story("GET", `vips/vip${n}`),
    heartbeat: story("PUT", `apps/${app}/${id}`, { status: "STARTING", lastDirtyTimestamp: "1797526069921" }),
    metadata: story("PUT", `apps/${app}/${id}/metadata`, { build: "3" }),
    status: story("PUT", `apps/${app}/${id}/status`, { value: "OUT_OF_SERVICE" }),
    cancel: story("DELETE", `apps/${app}/${id}`),
    register: { request: register, reads, cleanUp },
  };
}

test("every form of a request that Eureka accepts has the same result here", async (context) => {
  const { at } = await startEureka(context, 0);
  const { port } = await serve({ gateways: await gatewayRoutes(defaultConfig()) });
  await expectSameResults({
    real: { at, token: "" },
    rollcall: { at: `127.0.0.1:${port}`, token: "" },
    tokenHeaders: {},
    stories,
    comparable: (key, value) => (/Timestamp$|^versions__delta$|^actionType$/.test(key) ? undefined : value),
    intended: {
      'null means unset in all our releases, where Eureka reads 0, false or "null"':
        /(?:[pP]ort|metadata)\.\S+ null$/,
    },
  });
});
