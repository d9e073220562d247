import { expect, test } from "vitest";
import { certificatesFor } from "../../support/machine/certificates.ts";
import { rollcall } from "../../support/machine/command.ts";

test("a member that names a CA does not send its token for --join without TLS", async () => {
  const { file } = certificatesFor();
  const joining = ["--join", "http://127.0.0.1:1", "--join-token-file", file("client.token")];
  const { status, stderr } = await rollcall(["serve", "--id", "n4", "--data", file("n4"), ...joining], {
    ROLLCALL_CA_FILE: file("ca.crt"),
  });
  expect([status, stderr]).toEqual([1, expect.stringContaining("without TLS")]);
});
