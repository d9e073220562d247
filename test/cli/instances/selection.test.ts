import { expect, test } from "vitest";
import { RollcallError } from "../../../src/base/lib/errors.ts";
import { register } from "../../support/values/commands.ts";
import { aToken } from "../../guarantees/world.ts";
import { rollcall } from "../commands.ts";
import { servedMember } from "../served-member.ts";

/** Two hosts with an instance of `web` each, and `solo` only at the first. */
async function twoHosts(): Promise<string> {
  const { url } = await servedMember();
  const instances = [
    ["web", "a1", "10.0.0.1", "eu"],
    ["web", "a2", "10.0.0.2", "us"],
    ["solo", "x", "10.0.0.1", "eu"],
  ];
  for (const [service = "", id = "", host = "", zone = ""] of instances) {
    const flags = [
      "--host",
      host,
      "--port",
      "80",
      "--zone",
      zone,
      "--version",
      `${zone}-1`,
      "--tag",
      `in-${zone}`,
      "--ttl",
      "1h",
    ];
    await rollcall("register", service, id, ...flags, "-s", url);
  }
  return url;
}

/** Of solo/x, web/a1 and web/a2. */
async function statuses(url: string): Promise<string> {
  const found: string[] = [];
  for (const service of ["solo", "web"]) {
    const { printed } = await rollcall("instances", service, "-o", "json", "-s", url);
    const { instances } = JSON.parse(printed) as {
      readonly instances: readonly { readonly status: string }[];
    };
    found.push(...instances.map(({ status }) => status));
  }
  return found.join(" ");
}

test("without --yes and without a terminal, drain shows what would happen and changes nothing", async () => {
  const url = await twoHosts();
  const { status, printed, noted } = await rollcall("drain", "--host", "10.0.0.1", "-s", url);
  expect({ status, printed }).toEqual({ status: 2, printed: "" });
  expect(noted).toContain("2 instances at host 10.0.0.1 will be drained:\n");
  expect(noted).toMatch(/solo\/x +10\.0\.0\.1:80 +up +solo has no other instance that is up\n/);
  expect(noted).toMatch(/web\/a1 +10\.0\.0\.1:80 +up +-\n/);
  expect(noted).toContain("Nothing was changed. To skip the confirmation, add --yes.");
  expect(await statuses(url)).toBe("up up up");
});

test.each(["deregister", "override --status down --reason disk", "override --weight 0 --reason disk"])(
  "%s warns before it takes out the last instance of a service",
  async (line) => {
    const { noted } = await rollcall(...line.split(" "), "--host", "10.0.0.1", "-s", await twoHosts());
    expect(noted).toContain("solo has no other instance that is up");
  },
);

test.each([
  ["--host", "10.0.0.1"],
  ["--zone", "eu"],
  ["--version", "eu-1"],
  ["--tag", "in-eu"],
  ["--with-tag", "in-eu"],
])("drain %s takes its instances out of use, and undrain takes them back", async (flag, value) => {
  const url = await twoHosts();
  const drained = await rollcall("drain", flag, value, "--yes", "-s", url);
  expect(drained).toMatchObject({ status: 0 });
  expect(drained.printed).toMatch(/^2 of 2 instances .* drained\.\n$/);
  expect(await statuses(url)).toBe("draining draining up");
  const again = await rollcall("drain", flag, value, "--yes", "-s", url);
  expect(again).toMatchObject({ status: 0, printed: drained.printed });
  expect((await rollcall("undrain", "web", flag, value, "--yes", "-s", url)).status).toBe(0);
  expect(await statuses(url)).toBe("draining up up");
});

test("instances lists one version with its zone and protocol, and drain names the versions that exist", async () => {
  const url = await twoHosts();
  const { printed } = await rollcall("instances", "web", "--version", "us-1", "-s", url);
  expect(printed).toMatch(/a2\s+10\.0\.0\.2:80\s+up\s+1\s+us-1\s+us\s+.*native\s/);
  expect(printed).not.toContain("a1");
  const { noted } = await rollcall("drain", "web", "--version", "v9", "--yes", "-s", url);
  expect(noted).toContain("There is no instance of version v9 to be drained. There are: eu-1, us-1.");
});

test("all instances of a host are overridden, and freed again", async () => {
  const url = await twoHosts();
  const on = ["override", "--host", "10.0.0.1", "--yes", "-s", url];
  expect((await rollcall(...on, "--status", "down")).noted).toContain("--reason is missing");
  expect((await rollcall(...on, "--status", "down", "--reason", "bad disk")).status).toBe(0);
  expect(await statuses(url)).toBe("down down up");
  expect((await rollcall(...on, "--clear")).printed).toMatch(/^2 of 2 instances/);
  expect(await statuses(url)).toBe("up up up");
});

test("what could not be changed is told, and the rest is changed", async () => {
  const url = await twoHosts();
  await rollcall("override", "web/a1", "--status", "up", "--reason", "its check is wrong", "-s", url);
  const { status, printed, noted } = await rollcall("drain", "--host", "10.0.0.1", "--yes", "-s", url);
  expect({ status, printed }).toEqual({ status: 4, printed: "1 of 2 instances at host 10.0.0.1 drained.\n" });
  expect(noted).toContain("web/a1 stays up, because of an operator's override");
  expect(await statuses(url)).toBe("draining up up");
});

test("failures of several kinds exit with 1, unless the outcome of one is unknown", async () => {
  const { url, member } = await servedMember();
  for (const id of ["a1", "a2"]) member.commit(register(id));
  const statusAfter = async (second: RollcallError): Promise<number> => {
    member.refusals.push(new RollcallError("forbidden", "no"), second);
    return (await rollcall("deregister", "web", "--all", "--yes", "-s", url)).status;
  };
  expect(await statusAfter(new RollcallError("conflict", "no"))).toBe(1);
  expect(await statusAfter(new RollcallError("internal", "lost", { outcome: "unknown" }))).toBe(6);
});

test("undrain leaves an instance that is starting as it is, and trusts no member without a leader", async () => {
  const { url, member } = await servedMember();
  member.commit(register("a1", { status: "starting" }));
  const undrain = ["undrain", "--host", "10.0.0.1", "-s", url, "--timeout", "200ms"];
  expect(await rollcall(...undrain)).toMatchObject({
    status: 0,
    printed: expect.stringContaining("The matching instances are starting."),
  });
  member.leaderId = null;
  expect((await rollcall(...undrain)).status).toBe(5);
});

test("a host that is not there is told, with those that are", async () => {
  const url = await twoHosts();
  const { status, noted } = await rollcall("drain", "--host", "10.0.0.3", "--yes", "-s", url);
  expect(status).toBe(3);
  expect(noted).toContain("There are: 10.0.0.1, 10.0.0.2.");
});

test("one instance and a host are not both meant", async () => {
  const url = await twoHosts();
  for (const name of [["web/a1"], ["web", "a1"]]) {
    const { status, noted } = await rollcall("drain", ...name, "--host", "10.0.0.1", "--yes", "-s", url);
    expect(status).toBe(2);
    expect(noted).toContain("not both");
  }
  expect(await statuses(url)).toBe("up up up");
});

test("deregister removes the instances of a host, or all of one service", async () => {
  const url = await twoHosts();
  const left = async (service: string): Promise<string> =>
    (await rollcall("instances", service, "-o", "name", "-s", url)).printed.trim();
  expect((await rollcall("deregister", "--all", "--yes", "-s", url)).status).toBe(2);
  await rollcall("deregister", "--host", "10.0.0.2", "--yes", "-s", url);
  expect(await left("web")).toMatch(/^(web\/)?a1$/);
  const { printed } = await rollcall("deregister", "web", "--all", "--yes", "-s", url);
  expect(printed).toContain("1 of 1 instance of this service deregistered.");
  expect(await left("web")).toBe("");
  expect(await left("solo")).toContain("x");
});

async function withProd(): Promise<string> {
  const url = await twoHosts();
  await rollcall(
    ..."register pay p1 --host 10.0.0.1 --port 80 --zone eu --ttl 1h -n prod".split(" "),
    "-s",
    url,
  );
  return url;
}

test.each([
  "drain --host 10.0.0.1 --yes",
  "drain --zone eu --yes",
  "deregister --host 10.0.0.1 --yes",
  "override --host 10.0.0.1 --status down --reason disk --yes",
])("%s changes nothing while other namespaces match, until it is told which to cover", async (line) => {
  const url = await withProd();
  const run = (...more: string[]) => rollcall(...line.split(" "), ...more, "-s", url);
  const up = async () => (await rollcall(..."instances -A --status up -o name -s".split(" "), url)).printed;
  const before = await up();
  expect(await run()).toMatchObject({ status: 2, noted: expect.stringContaining("prod: pay/p1 (up)") });
  expect(await up()).toBe(before);
  await run("-n", "default");
  expect(await up()).toContain("pay/p1");
  expect(await run("-A")).toMatchObject({ status: 0 });
  expect(await up()).not.toContain("pay/p1");
});

test("other namespaces are named only if something there matches", async () => {
  const url = await withProd();
  const noted = async (line: string): Promise<string> =>
    (await rollcall(...line.split(" "), "-s", url)).noted;
  expect(await noted("services --unhealthy")).toBe("");
  expect(await noted("instances --host 10.0.0.1 --status down")).toBe("");
  expect(await noted("instances --host 10.0.0.1")).toContain("prod: pay/p1 (up)");
  expect(await noted("drain --host 10.0.0.2 --yes")).toContain("All consumers know");
  await noted("drain pay/p1 -n prod");
  expect(await noted("undrain --host 10.0.0.1 --yes")).toContain("prod: pay/p1 (draining)");
  expect(await noted("services --unhealthy")).toMatch(/1 unhealthy service\..*\n +prod: pay\n/);
});

test("a team must limit its drain of a machine to a namespace, and learns no name of another team", async () => {
  const tokens = [
    aToken("admin"),
    aToken("team", { read: ["default/services"], write: ["default/services"] }),
  ];
  const { url } = await servedMember({ tokens });
  const noted = async (token: string, line: string): Promise<string> =>
    (await rollcall(...line.split(" "), "--host", "10.0.0.1", "--token", token, "-s", url)).noted;
  await noted("admin", "register pay p1 --port 80 -n prod");
  await noted("team", "register web a1 --port 80");
  const ofTeam = await noted("team", "drain -A --yes");
  expect(ofTeam).toContain("Nothing was changed. Your token may not read all services");
  expect(ofTeam).not.toMatch(/prod|pay/);
  expect(await noted("team", "drain -n default --yes")).toContain(
    "1 instance at host 10.0.0.1 will be drained",
  );
  expect(await noted("admin", "drain -A --yes")).toContain("pay/p1");
});
