import { hash } from "node:crypto";
import { expect, test } from "vitest";
import { accessTokenOf } from "../../../src/serving/access/tokens.ts";

test("a token that the client list remembers keeps only the bytes of its own digest in memory", () => {
  const digest = hash("sha256", "secret");
  const { sha256 } = accessTokenOf({ name: "job", grants: [] }, { digest, expiresAt: null });

  expect(Buffer.from(sha256).toString("hex")).toBe(digest);
  expect(sha256.buffer.byteLength).toBe(32);
});
