import { expect, test } from "vitest";
import { versionBefore } from "../../../src/state/common/versions.ts";
import { serve } from "./harness.ts";

const instances = "/v1/services/web/instances";

async function withTwo() {
  const served = await serve();
  const { ask, get } = served;
  const start = (id: string, port: number) =>
    ask("PUT", `${instances}/${id}`, { body: { host: "10.0.0.1", port } });
  await start("a", 1);
  await start("b", 2);
  return {
    ...served,
    drain: (id: string, body: object = {}) => ask("POST", `${instances}/${id}/drain`, { body }),
    restart: async (id: string, port: number) => {
      await ask("DELETE", `${instances}/${id}`);
      await start(id, port);
    },
    up: async () => (await get(instances)).json.instances.map(({ id }: { id: string }) => id).toSorted(),
  };
}

test("a deployment that drains until the restart needs no undrain", async () => {
  const { drain, restart, up } = await withTwo();
  for (const [i, id] of ["a", "b"].entries()) {
    await drain(id, { until: "restart" });
    // A repeat, to wait longer, keeps the end.
    expect((await drain(id)).status).toBe(200);
    expect(await up()).not.toContain(id);
    await restart(id, i + 1);
  }
  expect(await up()).toEqual(["a", "b"]);
});

test("a deployment that expects a drain to end with the process is stopped before its second instance", async () => {
  const { drain, restart, up } = await withTwo();
  await drain("a");
  await restart("a", 1);
  expect(await drain("b")).toMatchObject({
    status: 409,
    json: { detail: expect.stringContaining("--until restart") },
  });
  expect(await up()).toEqual(["b"]);
  expect((await drain("b", { until: "undrain" })).status).toBe(200);
  expect(await up()).toEqual([]);
});

test("a patch to `up` is refused during a drain, and an undrain leaves the status that the instance has declared", async () => {
  const { ask, drain } = await withTwo();
  const patch = (status: string) => ask("PATCH", `${instances}/a`, { body: { status } });
  await drain("a");
  expect(await patch("up")).toMatchObject({
    status: 409,
    json: { detail: expect.stringContaining("DELETE") },
  });
  expect((await patch("down")).json.instance.status).toBe("draining");
  expect((await ask("DELETE", `${instances}/a/drain`)).json.instance.status).toBe("down");
  expect((await patch("up")).json.instance.status).toBe("up");
  await patch("draining");
  expect((await ask("DELETE", `${instances}/a/drain`)).json.instance.status).toBe("up");
});

test.each([{}, { until: "undrain" }])(
  "the drain %o of a leader's machine does not pass to the next leader of the election",
  async (body) => {
    const { ask } = await serve();
    const leader = "/v1/services/nightly:leader/instances/leader";
    const elect = async (host: string) =>
      (await ask("PUT", leader, { body: { host, port: 0, session: host } })).json.instance;
    const { incarnation } = await elect("10.0.0.1");
    expect((await ask("POST", `${leader}/drain`, { body })).status).toBe(200);
    await ask("DELETE", `${leader}?incarnation=${incarnation}`);
    expect((await elect("10.0.0.2")).status).toBe("up");
  },
);

test("a process cannot give its own drain an end", async () => {
  const { ask } = await withTwo();
  const refused = await ask("POST", `${instances}/a/drain?incarnation=1`, { body: { until: "undrain" } });
  expect(refused).toMatchObject({ status: 400, json: { detail: expect.stringContaining("until") } });
});

test("beside a member of 1.4.0, a drain and an undrain work", async () => {
  const { ask, get, member } = await serve();
  member.commandVersion = versionBefore("lastingDecisions");
  await ask("PUT", `${instances}/a`, { body: { host: "10.0.0.1", port: 1 } });
  for (const body of [{}, { until: "restart" }]) {
    await ask("POST", `${instances}/a/drain`, { body });
    expect((await get(instances)).json.instances).toEqual([]);
    expect((await ask("DELETE", `${instances}/a/drain`)).json.instance.status).toBe("up");
  }
  expect(
    member.submitted.filter(({ command }) => command.kind === "patch" && "drainedUntil" in command.changes),
  ).toEqual([]);
});
