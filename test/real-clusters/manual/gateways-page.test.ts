import { expect, test } from "vitest";
import { gatewayLines, gatewayPortsOf, usualBasePort } from "../../../src/cli/dev/local-gateways.ts";
import { isPortFree } from "../../../src/cli/dev/is-port-free.ts";
import { runPage } from "../../support/manual/manual-page.ts";
import { needs } from "../../support/needs.ts";

test("dev --gateways opens every gateway at every member, where it says", async (context) => {
  needs(context, "curl");
  const page = await runPage("getting-started.md", "## Try an existing program");
  const ports = [0, 1, 2].flatMap((index) => gatewayPortsOf(usualBasePort, index));
  for (const port of ports) {
    const [, here] = page.here(`127.0.0.1:${port}`).split(":");
    expect(await isPortFree(Number(here)), `port ${port}`).toBe(false);
  }
  const urls = gatewayLines(usualBasePort, 1).flatMap((line) => /http:\S+/.exec(line) ?? []);
  for (const url of urls)
    await page.run(`curl -fsS ${url.replace("SERVICE", "cart").replace(/eureka\/$/, "$&apps")}`);
});
