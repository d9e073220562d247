// An empty value in a request may come from a variable that is not set. It must not widen anything, or drop a condition.

import { expect, test } from "vitest";
import { z } from "zod";
import { endpoints, storeEndpoints } from "../../../src/protocols/native/endpoints.ts";
import { serve } from "./harness.ts";

const onlyLists = "Every name matches it, and the request only lists.";
const isValue = "It is the value that is stored.";
const doesNothing = "The request then does nothing.";

/** By endpoint and field: why it takes an empty text or list. */
const mayBeEmpty = {
  "listServices prefix": onlyLists,
  "listRecentEvents prefix": onlyLists,
  "listKeys prefix": onlyLists,
  "exportKeys prefix": onlyLists,
  "listConfigurations search": onlyLists,
  "exportConfigurations search": onlyLists,
  "registerInstance tags": isValue,
  "registerInstance checks": isValue,
  "patchInstance tags": isValue,
  "putOverride tags": isValue,
  "patchOverride tags": isValue,
  "putKey value": isValue,
  "putKey valueBase64": isValue,
  "putConfiguration encryptedDataKey": isValue,
  "putConfiguration description": isValue,
  "renewInstances renewals": doesNothing,
  "applyBatch operations": doesNothing,
  "logIn jwt": "The login is refused like any other without a valid JWT.",
};

test("no parameter or field takes an empty value, except those with a reason", () => {
  const taking = [...endpoints, ...storeEndpoints].flatMap((endpoint) => {
    const body = "body" in endpoint ? endpoint.body?.schema : undefined;
    const fields: Record<string, z.ZodType> = body instanceof z.ZodObject ? body.shape : {};
    const takes = (shape: Record<string, z.ZodType>, values: readonly unknown[]): readonly string[] =>
      Object.keys(shape).filter((name) => values.some((value) => shape[name]!.safeParse(value).success));
    const names = [...takes(endpoint.query ?? {}, ["", [""]]), ...takes(fields, ["", [""], []])];
    return names.map((name) => `${endpoint.id} ${name}`);
  });
  expect(taking.toSorted()).toEqual(Object.keys(mayBeEmpty).toSorted());
});

test("a URL with raw UTF-8 is refused with the advice to encode it", async () => {
  const { raw } = await serve();
  const get = (tag: string): Promise<string> =>
    raw(`GET /v1/services/web/instances?tag=${tag} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`);
  expect(await get("zürich")).toMatch(/^HTTP\/1.1 400 [^]*Percent-encode/);
  expect(await get("z%C3%BCrich")).toMatch(/^HTTP\/1.1 200/);
});
