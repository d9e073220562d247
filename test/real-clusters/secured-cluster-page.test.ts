import { expect, test } from "vitest";
import { runText, textOf } from "../support/manual-page.ts";

test("a newcomer gets a secured cluster in which Consul and Nacos clients find each other", async () => {
  const steps = ["## 1.", "## 2.", "## 3."].map((heading) => textOf("deployment.md", heading));
  const page = await runText([...steps, textOf("connect.md")].join("\n"), "the guide");
  const curl = "curl -fsS --cacert tls/ca.crt";
  const asConsul = `${curl} -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" https://127.0.0.1:8503/v1/health/service/pay`;
  expect(JSON.parse(await page.run(asConsul))).toMatchObject([{ Service: { Port: 3001 } }]);
  const asNacos = `${curl} "$nacos/ns/instance/list?serviceName=cart&accessToken=$(cat shop.token)"`;
  expect(JSON.parse(await page.run(asNacos))).toMatchObject({ hosts: [{ port: 3000 }] });
  await expect(page.run("rollcall transfer --token=$(cat shop.token)")).rejects.toMatchObject({ code: 7 });
});
