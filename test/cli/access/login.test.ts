import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, test, vi } from "vitest";
import { LoginExchange } from "../../../src/serving/logins/exchange.ts";
import { withIssuer, type WithIssuer } from "../../serving/logins/harness.ts";
import { waitFor } from "../../support/time/wait-for.ts";
import { rollcall, type Ended } from "../commands.ts";

let folder: string;
let saved: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "rollcall-login-"));
  saved = join(folder, "rollcall/logins.json");
  vi.stubEnv("XDG_CONFIG_HOME", folder);
  return () => rmSync(folder, { recursive: true });
});

async function logIn({ issuer, url }: WithIssuer, claims = {}, ...flags: readonly string[]): Promise<Ended> {
  writeFileSync(join(folder, "jwt"), `${await issuer.jwt(claims)}\n`);
  return rollcall("login", "--jwt-file", join(folder, "jwt"), "-s", url, ...flags);
}

test("a job logs in with a file, later commands use the login, and logout ends it", async () => {
  const world = await withIssuer();
  const at = ["-s", world.url];
  expect((await rollcall("services", ...at)).noted).toContain("rollcall login");
  const { printed, noted } = await logIn(world);
  expect(printed).toMatch(/^ada@example.com is logged in as shop until \S+Z\.\n$/);
  expect(noted).toBe("");
  expect(statSync(saved).mode & 0o777).toBe(0o600);
  const [{ secret }] = JSON.parse(readFileSync(saved, "utf8"));
  expect(
    (await rollcall("register", "shop-web", "a", "--host", "10.0.0.1", "--port", "80", ...at)).status,
  ).toBe(0);
  expect((await rollcall("drain", "shop-web/a", ...at)).status).toBe(0);
  const trail = await rollcall("audit", "--by", "ada@example.com", "--token", "admin", ...at);
  expect(trail.printed).toMatch(/instance.drain\t.*shop-web\/a\tada@example.com \(corp:ada\) as shop\t/);

  expect(await rollcall("logout", ...at)).toMatchObject({ status: 0, printed: "The login has ended.\n" });
  expect(await world.works(secret)).toBe(false);
  expect(readFileSync(saved, "utf8")).not.toContain(secret);
  expect((await rollcall("logout", ...at)).status).toBe(3);
});

test("a saved login goes to no other address", async () => {
  const [world, other] = [await withIssuer(), await withIssuer()];
  await logIn(world);
  for (const servers of [other.url, `${other.url},${world.url}`])
    expect((await rollcall("services", "-s", servers)).noted).toContain("This needs a token");
  await logIn(other);
  for (const { url } of [world, other]) expect((await rollcall("services", "-s", `${url}/`)).status).toBe(0);
});

/** Another page asks the port first. */
async function signIn({ url, issuer }: WithIssuer, ...flags: string[]): Promise<Ended> {
  const ended = rollcall("login", "--no-browser", "-s", url, ...flags);
  const noted = (): string => vi.mocked(process.stderr).write.mock.calls.join("");
  const callback = await issuer.signIn(
    await waitFor(() => /http:\S+/.exec(noted())?.[0], { what: "the address" }),
  );
  expect((await fetch(new URL("?code=a&state=b", callback))).status).toBe(404);
  expect(await (await fetch(callback)).text()).toContain("You can close this page");
  return ended;
}

test("a person signs in with a browser, and a request with another state is ignored", async () => {
  const world = await withIssuer();
  expect((await signIn(world)).printed).toContain("ada@example.com is logged in as shop");
  expect((await rollcall("services", "-s", world.url)).status).toBe(0);
});

test("a person who signs in with a browser gets no token that no rule gives", async () => {
  expect(await signIn(await withIssuer(), "--as", "admin")).toMatchObject({ status: 7 });
});

test("login names an issuer that fails, and does not ask the member again", async () => {
  const world = await withIssuer();
  world.issuer.override = (_request, response) => void response.writeHead(502).end();
  world.configure(world.issuer.entry({ nameClaim: "sub" }));
  const exchange = world.core.shared(LoginExchange);
  const asked = [vi.spyOn(exchange, "logIn"), vi.spyOn(exchange, "beginSignIn")];
  for (const ended of [await logIn(world), await rollcall("login", "--no-browser", "-s", world.url)])
    expect(ended).toMatchObject({ status: 5, noted: expect.stringContaining("status 502") });
  for (const spy of asked) expect(spy).toHaveBeenCalledOnce();
});

test("an administrator lists logins and ends those of one person, who is told to log in again", async () => {
  const world = await withIssuer();
  const admin = ["-s", world.url, "--token", "admin", "--no-headings"];
  const bob = await world.logIn({ sub: "repo:shop/web", email: "bob@example.com" });
  await logIn(world);
  expect((await rollcall("logins", "-o", "name", ...admin)).printed.trim().split("\n").sort()).toEqual([
    "corp:ada",
    "corp:repo:shop/web",
  ]);
  expect((await rollcall("logins", "-s", world.url)).status).toBe(7);
  expect((await rollcall("logins", "end", "ada@example.com", ...admin)).printed).toContain(
    "corp:ada have ended",
  );
  expect(await world.works(bob)).toBe(true);
  expect((await rollcall("services", "-s", world.url)).noted).toMatch(
    /This login has ended. Run .*rollcall login/,
  );
  expect((await logIn(world)).status).toBe(0);
  await rollcall("logins", "end", "corp:ada", ...admin);
  expect(await rollcall("logout", "-s", world.url)).toMatchObject({
    status: 0,
    printed: "The login had ended already.\n",
  });
  expect((await rollcall("logins", "end", "corp:repo:shop/web", ...admin)).status).toBe(0);
  expect((await rollcall("logins", "end", "corp:ada", ...admin)).status).toBe(3);
});

test("a name that two people have ends nobody's login", async () => {
  const world = await withIssuer();
  const secrets = [await world.logIn(), await world.logIn({ sub: "another" })];
  const ended = await rollcall("logins", "end", "ada@example.com", "-s", world.url, "--token", "admin");
  expect(ended).toMatchObject({ status: 4, noted: expect.stringContaining("corp:another") });
  for (const secret of secrets) expect(await world.works(secret)).toBe(true);
});

test("--print-secret prints only the secret, and saves nothing", async () => {
  const world = await withIssuer();
  expect(await world.works((await logIn(world, {}, "--print-secret")).printed.trim())).toBe(true);
  expect(statSync(saved, { throwIfNoEntry: false })).toBeUndefined();
});

test("a refusal names the claim, and keeps the former login", async () => {
  const world = await withIssuer();
  await logIn(world);
  expect(await logIn(world, { groups: [] })).toMatchObject({
    status: 7,
    noted: expect.stringContaining('"groups"'),
  });
  expect((await rollcall("services", "-s", world.url)).status).toBe(0);
});

test("a damaged file of logins gives a warning without its content, and the next login replaces it", async () => {
  const world = await withIssuer();
  await logIn(world);
  writeFileSync(saved, readFileSync(saved, "utf8").slice(0, -10));
  const { noted } = await rollcall("services", "-s", world.url);
  expect(noted).toContain("logins.json cannot be read");
  expect(noted).not.toContain("rollcall_login_");
  await logIn(world);
  expect(await rollcall("services", "-s", world.url)).toMatchObject({ status: 0, noted: "" });
});

test("logout --token ends that login, and keeps the saved one", async () => {
  const world = await withIssuer();
  await logIn(world);
  const bob = await world.logIn({ sub: "bob" });
  await rollcall("logout", "--token", bob, "-s", world.url);
  expect(await world.works(bob)).toBe(false);
  expect((await rollcall("services", "-s", world.url)).status).toBe(0);
});

test("logout forgets the login even if no member responds, and says that it may still be valid", async () => {
  const world = await withIssuer();
  await logIn(world);
  await world.server.stop(0);
  const { status, noted } = await rollcall("logout", "-s", world.url);
  expect([status, noted]).toEqual([5, expect.stringContaining("may be valid until it expires")]);
  expect(JSON.parse(readFileSync(saved, "utf8"))).toEqual([]);
});

test("the settings and commands of the manual's page work", async () => {
  const page = readFileSync(new URL("../../../src/manual/login.md", import.meta.url), "utf8");
  const world = await withIssuer();
  const { issuer, url } = world;
  const [people, pods] = [...page.matchAll(/```json\n(.*?)```/gs)].map(([, text]) => text!);
  const [corp] = JSON.parse(`{${people}}`).issuers;
  const kubernetes = JSON.parse(pods!);
  const [keysFile, jwtFile] = [join(folder, kubernetes.keysFile), join(folder, "deploy.jwt")];
  writeFileSync(keysFile, await (await fetch(`${issuer.url}/jwks`)).text());
  writeFileSync(
    jwtFile,
    await issuer.jwt({ iss: kubernetes.issuer, sub: "system:serviceaccount:shop:deploy", email: undefined }),
  );
  world.configure({ ...corp, issuer: issuer.url }, { ...kubernetes, keysFile });
  await world.as("admin", "DELETE", "/v1/tokens/shop");
  const commands = page.match(/(?<=^ *rollcall )[^>\n]+/gm)!;
  expect(commands).toHaveLength(9);
  for (const command of commands) {
    const words = command.trim().replace("deploy.jwt", jwtFile).split(" ");
    if (words[0] === "logins") await world.logIn({ email: "on-call@example.com" });
    const admin = ["tokens", "logins", "audit"].includes(words[0]!) ? ["--token", "admin"] : [];
    const { status, noted } = await (command === "login"
      ? signIn(world)
      : rollcall("-s", url, ...admin, ...words));
    expect(status, `${command}: ${noted}`).toBe(0);
  }
});
