import tls from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { Registry } from "../../../src/client/registry.ts";
import { serve } from "../../protocols/native/harness.ts";
import { certificatesFor } from "../../support/machine/certificates.ts";

test("connections share one TLS context, which trusts only the given CA", async () => {
  const [own, foreign] = [certificatesFor("n1").of("n1"), certificatesFor("n1").of("n1")];
  const { url: servers } = await serve({ tls: own });
  const patience = { timeoutMs: 60_000, attemptTimeoutMs: 60_000 };
  const contexts = vi.spyOn(tls, "createSecureContext");
  onTestFinished(() => contexts.mockRestore());
  await using registry = new Registry({ servers, tls: { ca: own.ca }, ...patience });
  await Promise.all(["a", "b", "c"].map((name) => registry.discover(name)));
  expect(contexts).toHaveBeenCalledOnce();
  await using stranger = new Registry({ servers, tls: { ca: foreign.ca }, ...patience });
  const list = stranger.service("a");
  await expect.poll(() => String(list.state.lastError)).toContain("certificate");
});
