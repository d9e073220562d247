import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../support/clusters/cluster.ts";
import { rollcall } from "../support/machine/command.ts";
import { freePorts } from "../support/machine/free-ports.ts";
import { aService, SimulatedAgent } from "../support/clients/simulated-agent.ts";
import { expectAccessible, expectShown, openPage, useBrowser } from "./browser.ts";

useBrowser();

test("the page of machines and doctor name a dead agent, and one whose service was refused", async (context) => {
  const consul = `127.0.0.1:${(await freePorts(1))[0]}`;
  const cluster = await TestCluster.start({ size: 1, flags: { "consul-listen": consul } });
  const { clientUrl } = cluster.member("n1");
  const agents = [[aService("web")], [aService("web")], [aService("web", "", { Address: "0.0.0.0" })]].map(
    (services, i) =>
      new SimulatedAgent([`http://${consul}`], { name: `web-${i}`, address: `127.0.1.${i}`, services }),
  );
  for (const agent of agents) onTestFinished(() => agent.kill());
  await Promise.all(agents.map(({ uplink }) => uplink.ready));
  await agents[1]!.kill();

  const page = await openPage(context);
  await page.goto(`${clientUrl}/#/machines`);
  await expectShown(page.getByRole("link", { name: /web-0 \(127.0.1.0\).*agent up/ }));
  await expectShown(page.getByRole("link", { name: /web-2 .*1 registration refused.*no instances/ }));
  const dead = page.getByRole("link", { name: /web-1 .*agent down for/ });
  await expectShown(dead);
  await expectAccessible(page);
  await dead.click();
  await expectShown(page.getByText(/Node web-1 · agent down for .* · version 1.2.3/));

  const { stdout } = await rollcall(["doctor", "--server", clientUrl]);
  expect(stdout).toContain("Looked at 1 member, 3 agents and");
  expect(stdout).toContain("No heartbeat comes from 1 of 3 agents: web-1 (127.0.1.1).");
  expect(stdout).not.toContain("Checks fail on");
  expect(stdout).toContain("refused services or checks of 1 agent: web-2 (127.0.1.2).");
});
