import { expect, test } from "vitest";
import { runPage } from "../../support/manual/manual-page.ts";

test("after the steps of the page the service is still there, and a client needs a token and TLS", async () => {
  const page = await runPage("moving-in.md");
  const statusOf = (scheme: string, token: string): Promise<string> =>
    page.run(
      `curl -s --cacert tls/ca.crt -o /dev/null -w %{http_code} -H "X-Consul-Token: ${token}" ${scheme}://127.0.0.1:8500/v1/agent/service/shop-cart`,
    );
  const shop = "$(cat shop.token)";
  const statuses = [await statusOf("https", shop), await statusOf("https", ""), await statusOf("http", shop)];
  expect(statuses).toEqual(["200", "403", "400"]);
});
