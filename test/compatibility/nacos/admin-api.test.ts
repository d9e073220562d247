/** Our expectations of the admin API hold for a real Nacos 3 without authentication. Its `HOST:PORT` is in NACOS_3_SERVER. */

import { randomUUID } from "node:crypto";
import { test } from "vitest";
import { adminAt, adminScripts } from "../../protocols/nacos/http/admin-scripts.ts";
import { needsAddressIn } from "../../support/needs.ts";

test.for(Object.entries(adminScripts))("%s", async ([, expectScript], context) => {
  await expectScript(adminAt(needsAddressIn(context, "NACOS_3_SERVER"), `test-${randomUUID().slice(0, 8)}`));
});
