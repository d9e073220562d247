/** Only an operator ends what an operator has decided, whatever the providers of any protocol do. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { statusOf, type Instance } from "../../src/state/registry/model.ts";
import { checkProperty } from "../support/property.ts";
import { allDrivers } from "./all-drivers.ts";
import { repeating } from "./driver-parts.ts";
import { host, type Driver, type Endpoint, type Lacking } from "./driver.ts";
import { aToken, aWorld, type Protocol, type World } from "./world.ts";

const port = 80;

const steps = fc.array(
  fc.constantFrom(
    ...(["drain", "undrain", "override", "clear"] as const),
    ...(["reconnect", "crash and return", "stop and return", "reboot", "say up"] as const),
  ),
  { minLength: 6, maxLength: 12 },
);

type Provide = Exclude<Driver["provide"], Lacking>;

let starts = 0;

/** As the Node client and go-zero do. */
const withNewId: Provide = ({ url, token }, service) => {
  const id = `process-${(starts += 1)}`;
  const request = { method: "PUT", headers: { authorization: `Bearer ${token}` } };
  const body = JSON.stringify({ host, port, session: id });
  return repeating(() => fetch(`${url}/v1/services/${service}/instances/${id}`, { ...request, body }));
};

const providers = [
  ...allDrivers.flatMap(({ protocol, driver: { title, provide } }) =>
    "lacks" in provide ? [] : [{ title, protocol, provide }],
  ),
  { title: "a client with a new id at each start", protocol: "native" as Protocol, provide: withNewId },
];

function pathOf({ service, id }: Instance): string {
  return `/v1/services/${service}/instances/${encodeURIComponent(id)}`;
}

/** Every request with which a provider says that it is up. Some are refused, and some are for another protocol. */
async function sayUp({ leader }: World, instance: Instance): Promise<void> {
  const { service, id } = instance;
  const portOf = ({ ports }: Endpoint): string => `http://127.0.0.1:${ports[0]}`;
  const [native, consul, nacos] = [
    leader.at("native").url,
    portOf(leader.at("consul")),
    portOf(leader.at("nacos")),
  ];
  const eureka = `${native}/eureka/apps/${service}/${encodeURIComponent(id)}/status`;
  const requests: readonly (readonly [method: string, url: string, body?: object])[] = [
    ["PATCH", native + pathOf(instance), { status: "up" }],
    ["POST", `${native}${pathOf(instance)}/renew`, { status: "up" }],
    ["POST", `${native}/v1/batch`, { operations: [{ op: "patch", service, id, status: "up" }] }],
    ["PUT", `${eureka}?value=UP`],
    ["DELETE", `${eureka}?value=UP`],
    ["DELETE", eureka],
    ["PUT", `${consul}/v1/agent/service/maintenance/${encodeURIComponent(id)}?enable=false`],
    [
      "PUT",
      `${nacos}/nacos/v1/ns/instance?serviceName=${service}&ip=${host}&port=${port}&enabled=true&accessToken=app`,
    ],
  ];
  const headers = { authorization: "Bearer app", "content-type": "application/json" };
  for (const [method, url, body] of requests)
    await (
      await fetch(url, { method, headers, body: body === undefined ? null : JSON.stringify(body) })
    ).text();
}

test.for(providers)("no decision ends without an operator: $title", async ({ protocol, provide }) => {
  const app = aToken("app", { read: ["services"], write: ["services", "keys"] });
  const world = await aWorld([protocol, "consul", "nacos", "eureka"], [app], { usualToken: app.name });
  const { leader } = world;
  const { member } = leader;
  let runs = 0;
  await checkProperty("guarantees/decisions", 12, steps, async (chosen) => {
    const service = `web${(runs += 1)}`;
    const listed = (): readonly Instance[] =>
      member.registry
        .spellings("default", service)
        .flatMap((name) => member.registry.instances("default", name));
    const operate = async (method: string, path: string, body?: object): Promise<void> => {
      for (const instance of listed())
        expect((await leader.ask(method, pathOf(instance) + path, body)).status).toBe(200);
    };
    const start = () => provide(leader.at(protocol), service, port);
    const decided = { drain: false, override: false };
    let provider = await start();
    for (const step of chosen) {
      if (step === "drain") await operate("POST", "/drain", { until: "undrain", waitMs: 0 });
      if (step === "undrain") await operate("DELETE", "/drain");
      if (step === "override") await operate("PUT", "/override", { status: "down", reason: "bad disk" });
      if (step === "clear") await operate("DELETE", "/override");
      if (step === "drain" || step === "undrain") decided.drain = step === "drain";
      if (step === "override" || step === "clear") decided.override = step === "override";

      if (step === "say up") for (const instance of listed()) await sayUp(world, instance);
      if (step === "reconnect") await provider.reconnect();
      if (step === "stop and return")
        for (const { namespace, service: name, id, incarnation } of listed())
          member.commit({ kind: "deregister", namespace, service: name, id, incarnation });
      if (step === "reboot") member.advance(3_600_000);
      if (step === "crash and return" || step === "stop and return" || step === "reboot")
        provider = await start();

      const isUp = listed().some((instance) => statusOf(instance) === "up");
      const isDecided = decided.drain || decided.override;
      const fault = isDecided
        ? "a decision has ended without an operator"
        : "an instance is out without a decision";
      expect(isUp, fault).toBe(!isDecided);
    }
  });
});
