import { Agent, get } from "node:https";
import type { IncomingMessage } from "node:http";
import { expect, test } from "vitest";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { serve } from "./harness.ts";

test("with TLS too, a connection with an open watch is not closed for a new one", async () => {
  const tls = certificatesFor("n1").of("n1");
  const { url } = await serve({ tls, connectionsMax: 1 });
  const open = (path: string): Promise<IncomingMessage> =>
    new Promise((resolve, reject) => {
      get(`${url}${path}`, { agent: new Agent({ keepAlive: false }), ca: tls.ca }, resolve).on(
        "error",
        reject,
      );
    });
  const watch = await open("/v1/watch");
  await expect(open("/livez")).rejects.toThrow(/socket|ECONNRESET/);
  expect(watch.destroyed).toBe(false);
  watch.destroy();
});
