import { expect, test } from "vitest";
import { rollcall } from "../commands.ts";
import { servedMember } from "../served-member.ts";

test("wait up counts only the instances of that version and namespace that are up", async () => {
  const { url } = await servedMember();
  const register = (id: string, version: string, namespace = "prod") =>
    rollcall(
      "register",
      "web",
      id,
      "--host",
      id,
      "--port",
      "80",
      "--version",
      version,
      "-n",
      namespace,
      "-s",
      url,
    );
  const wait = (time: string) =>
    rollcall("wait", "up", "web", "--version", "v2", "--count", "2", "--for", time, "-n", "prod", "-s", url);
  expect((await wait("1ms")).noted).toContain("Too few instances");
  await register("a", "v1");
  await register("b", "v2");
  await register("c", "v2", "default");
  await register("d", "v2");
  await rollcall("drain", "web", "d", "-n", "prod", "-s", url);
  expect((await wait("1ms")).noted).toContain("web has 1 instance of version v2 up, and needs 2.");
  await register("e", "v2");
  expect(await wait("60s")).toMatchObject({
    status: 0,
    printed: expect.stringContaining("2 instances") as string,
  });
});

test.for([["up"], ["ready", "--count", "2"], ["leader", "--version", "v2"], ["ready", "-n", "prod"]])(
  "wait %s %s is wrong usage",
  async (words) => expect((await rollcall("wait", ...words)).status).toBe(2),
);
