import { expect, test } from "vitest";
import { endpoints, pathsOf, storeEndpoints } from "../../../src/protocols/native/endpoints.ts";
import { openApiDocument } from "../../../src/protocols/native/docs/openapi.ts";
import { finish } from "../../../src/base/lib/steps.ts";
import { Contract } from "../../support/contract.ts";
import { serve } from "./harness.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- a document to look into
const document = finish(openApiDocument()) as any;

test("every endpoint is in the document under each of its paths, and nothing else is", () => {
  const documented = Object.entries<object>(document.paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
  );
  const served = endpoints.flatMap((endpoint) =>
    pathsOf(endpoint).map((path) => `${endpoint.method} ${path}`),
  );
  expect(documented.toSorted()).toEqual(served.toSorted());
});

/** Clients rely on these. They may get more parameters and fields, but never go away. */
const contract = [
  "PUT /v1/services/{service}/instances/{id}",
  "POST /v1/services/{service}/instances/{id}/renew",
  "PATCH /v1/services/{service}/instances/{id}",
  "DELETE /v1/services/{service}/instances/{id}",
  "GET /v1/services/{service}/instances/{id}",
  "POST /v1/renewals",
  "POST /v1/batch",
  "POST /v1/presence",
  "POST /v1/services/{service}/instances/{id}/drain",
  "GET /v1/services/{service}/instances/{id}/drain",
  "PUT /v1/services/{service}/instances/{id}/override",
  "PATCH /v1/services/{service}/instances/{id}/override",
  "DELETE /v1/services/{service}/instances/{id}/override",
  "GET /v1/services/{service}/history",
  "GET /v1/services/{service}/explain",
  "GET /v1/services/{service}/settings",
  "PUT /v1/services/{service}/settings",
  "GET /v1/services/{service}/instances",
  "GET /v1/services",
  "GET /v1/namespaces",
  "GET /v1/watch",
  "GET /v1/cluster",
  "POST /v1/cluster/members",
  "POST /v1/cluster/members/{id}/promote",
  "DELETE /v1/cluster/members/{id}",
  "POST /v1/cluster/leader",
  "POST /v1/cluster/compact",
  "GET /v1/cluster/backup",
  "GET /livez",
  "GET /readyz",
  "GET /metrics",
  "GET /openapi.json",
];

test("every endpoint of the contract exists", () => {
  for (const call of contract) {
    const [method = "", path = ""] = call.split(" ");
    expect(document.paths[path]?.[method.toLowerCase()], call).toBeDefined();
  }
});

test("operation ids are unique, every path parameter is declared, and every reference leads somewhere", () => {
  const operations = Object.entries<
    Record<string, { operationId: string; parameters: { name: string; in: string }[] }>
  >(document.paths).flatMap(([path, methods]) =>
    Object.values(methods).map((operation) => ({ path, ...operation })),
  );
  expect(new Set(operations.map(({ operationId }) => operationId)).size).toBe(operations.length);
  for (const { path, parameters } of operations) {
    const named = [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => name);
    expect(parameters.filter((parameter) => parameter.in === "path").map(({ name }) => name)).toEqual(named);
  }
  const references = [...JSON.stringify(document).matchAll(/"\$ref":"#\/components\/schemas\/(\w+)"/g)];
  expect(references.length).toBeGreaterThan(50);
  for (const [, name = ""] of references) {
    expect(document.components.schemas[name], name).toBeDefined();
    expect(document.components.schemas[name].$ref, name).toBeUndefined();
  }
});

test("parameters have the type of their value, with its limits and default", () => {
  const { parameters } = document.paths["/v1/services/{service}/instances"].get;
  const shown = Object.fromEntries(
    parameters.map((parameter: { name: string; schema: object }) => [parameter.name, parameter.schema]),
  );
  expect(shown["waitMs"]).toMatchObject({ type: "integer", minimum: 0, maximum: 600_000, default: 5_000 });
  expect(shown["order"]).toMatchObject({
    enum: ["id", "random", "weighted", "roundRobin", "near"],
    default: "id",
  });
  expect(shown["tag"]).toMatchObject({ type: "array" });
  expect(parameters).toContainEqual(expect.objectContaining({ name: "meta", style: "form", explode: true }));
});

interface Part {
  readonly $ref?: string;
  readonly description?: string;
  readonly type?: unknown;
  readonly format?: string;
  readonly maximum?: number;
  readonly properties?: object;
  readonly additionalProperties?: unknown;
}

/** Every object in `value`, with its place. */
function partsOf(value: unknown, place = ""): (readonly [string, Part])[] {
  if (typeof value !== "object" || value === null) return [];
  return [
    [place, value],
    ...Object.entries(value).flatMap(([key, part]) => partsOf(part, `${place}/${key}`)),
  ];
}

const parts = new Map(partsOf(finish(openApiDocument(storeEndpoints)), "#"));
const placesOf = (isFaulty: (part: Part, place: string) => boolean): string[] =>
  [...parts].filter(([place, part]) => isFaulty(part, place)).map(([place]) => place);

test("every field and every parameter has a meaning", () => {
  const isField = (place: string): boolean => /\/(?:properties\/[^/]+|parameters\/\d+)$/.test(place);
  expect(placesOf((_, place) => isField(place)).length).toBeGreaterThan(1_000);
  expect(
    placesOf(
      ({ description, $ref = "" }, place) => isField(place) && !(description ?? parts.get($ref)?.description),
    ),
  ).toEqual([]);
});

/** The `additionalProperties` of every object with fields that `places` have or refer to. */
function furtherFieldsIn(places: RegExp): Set<unknown> {
  const reached = new Set([...parts].filter(([place]) => places.test(place)).map(([, part]) => part));
  for (const { $ref } of reached)
    if ($ref !== undefined) for (const [, part] of partsOf(parts.get($ref))) reached.add(part);
  const objects = [...reached].filter((part) => part.type === "object" && part.properties !== undefined);
  return new Set(objects.map((part) => part.additionalProperties));
}

test("responses may have further fields, and requests may not", () => {
  expect(furtherFieldsIn(/\/responses\//)).toEqual(new Set([true]));
  expect(furtherFieldsIn(/\/requestBody\//)).toEqual(new Set([false]));
});

test("the tests of the contract refuse a field that is not documented", async () => {
  const { get } = await serve();
  const { json, headers } = await get("/v1/services");
  const check = (body: object) => (): void =>
    new Contract(document).check(
      { method: "GET", path: "/v1/services" },
      { status: 200, headers: new Headers(headers as Record<string, string>), body },
    );
  expect(check(json)).not.toThrow();
  expect(check({ ...json, undocumented: 1 })).toThrow("undocumented");
});

test("every watch event has a name", () => {
  const names = "Snapshot Put Delete Service Sync Goaway".split(" ");
  expect(document.components.schemas.WatchEvent.oneOf).toEqual(
    names.map((name) => ({ $ref: `#/components/schemas/${name}Event` })),
  );
});

// test/compatibility/openapi generates the clients, which takes minutes.
test("the document has no construct that is known to break a generated client", () => {
  const names = Object.keys(document.components.schemas);
  expect(names, "hides java.lang.Override").not.toContain("Override");
  expect(
    names.filter((name) => names.includes(`New${name}`)),
    "Go's constructors",
  ).toEqual([]);
  expect(JSON.stringify(document), "Python's regular expressions").not.toContain("\\p{");
  expect(placesOf((part) => part.type === "boolean" && ("const" in part || "enum" in part))).toEqual([]);
  expect(
    placesOf(
      ({ type, format, maximum = Infinity }) =>
        type === "integer" && maximum >= 2 ** 31 && format !== "int64",
    ),
  ).toEqual([]);
});

test("the document is served, and says which version of OpenAPI it is", async () => {
  const { get } = await serve();
  const { json, headers } = await get("/openapi.json");
  expect([json.openapi, headers["content-type"]]).toEqual(["3.1.0", "application/json"]);
  expect(json.components.schemas.Registration.additionalProperties).toBe(false);
});

test("the document has the Rollcall headers for every answer under /v1, and for no other", async () => {
  const { get } = await serve();
  const sent = Object.keys((await get("/v1/services")).headers).filter((name) =>
    name.startsWith("rollcall-"),
  );
  expect(sent).toHaveLength(7);
  for (const [path, methods] of Object.entries<object>(document.paths)) {
    for (const { responses } of Object.values(methods)) {
      for (const { headers = {} } of Object.values<{ headers?: object }>(responses)) {
        const names = Object.keys(headers).map((name) => name.toLowerCase());
        const common = names.filter((name) => name.startsWith("rollcall-"));
        expect(common.toSorted(), path).toEqual(path.startsWith("/v1/") ? sent.toSorted() : []);
      }
    }
  }
});

test("an ETag is documented where there is one, and Retry-After where a client is told to wait", () => {
  const headersOf = (path: string, method: string, status: number): object =>
    document.paths[path][method].responses[status].headers;
  const one = "/v1/services/{service}/instances/{id}";
  const list = "/v1/services/{service}/instances";
  for (const [path, method, status] of [
    [one, "put", 201],
    [one, "put", 200],
    [one, "patch", 200],
    [one, "get", 200],
    [list, "get", 200],
    [list, "get", 304],
  ] as const) {
    expect(headersOf(path, method, status), `${method} ${path} ${status}`).toHaveProperty("ETag");
  }
  expect(headersOf(one, "delete", 200)).not.toHaveProperty("ETag");
  for (const status of [429, 503, 507]) expect(headersOf(one, "put", status)).toHaveProperty("Retry-After");
  expect(headersOf(one, "put", 409)).not.toHaveProperty("Retry-After");
});

test("endpoints that take an Idempotency-Key document the conflict when it is used twice", () => {
  const operations = Object.values<object>(document.paths).flatMap((methods) => Object.values(methods));
  const withKey = operations.filter(({ parameters }) =>
    parameters.some(({ name }: { name: string }) => name === "Idempotency-Key"),
  );
  expect(withKey.length).toBeGreaterThan(5);
  for (const { operationId, responses } of withKey)
    expect(responses["409"]?.description, operationId).toContain("conflict");
  const { put } = document.paths["/v1/services/{service}/instances/{id}/override"];
  expect(put.parameters).toContainEqual(expect.objectContaining({ name: "Idempotency-Key" }));
  const { post } = document.paths["/v1/renewals"];
  expect(post.parameters).not.toContainEqual(expect.objectContaining({ name: "Idempotency-Key" }));
});
