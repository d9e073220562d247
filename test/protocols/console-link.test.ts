/** The paths at which Consul and Nacos have their consoles. */

import { expect, test } from "vitest";
import { consulRoutes } from "../../src/protocols/consul/routes.ts";
import { nacosRoutes } from "../../src/protocols/nacos/http/routes.ts";
import { unknownStaleMs } from "../../src/serving/member.ts";
import { serveNothing } from "./native/harness.ts";
import { LocalMember } from "../support/clusters/local-member.ts";

const token = { name: "ops", sha256: Buffer.alloc(32), rights: [], namespace: null, servicePrefix: null };

test.for(["/", "/ui", "/ui/", "/ui/dc1/services", "/nacos", "/nacos/", "/nacos/index.html"])(
  "%s needs no token, links to the console, and is healthy once the member has caught up",
  async (path) => {
    const { server, core } = await serveNothing({ tokens: [token] });
    const routes = path.startsWith("/nacos") ? nacosRoutes : consulRoutes("dc1");
    const url = `http://127.0.0.1:${await server.open({ host: "127.0.0.1", port: 0 }, routes)}${path}`;
    expect((await fetch(url)).status).toBe(503);

    const member = new LocalMember();
    member.clientUrl = 'https://registry.example:7400/"<';
    member.stale = unknownStaleMs;
    core.setMember(member);
    expect((await fetch(url)).status).toBe(503);

    member.stale = 0;
    expect((await fetch(url, { method: "HEAD", redirect: "manual" })).status).toBe(200);
    expect(await (await fetch(url)).text()).toContain('<a href="https://registry.example:7400/&quot;&lt;">');
  },
);
