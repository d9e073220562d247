/** Random requests to the agents of two machines, over so few names that they often meet. */

import * as fc from "fast-check";

export const machines = ["127.0.0.1", "127.0.0.2"] as const;
export const externalNodes = ["db-1", "db-2"] as const;

export interface Request {
  readonly machine: (typeof machines)[number];
  readonly method: "GET" | "PUT";
  /** After `/v1/`. */
  readonly path: string;
  readonly body?: object;
}

const from = fc.constantFrom;
const machine = from(...machines);
const id = from("web", "main", "web-80");
const name = from("web", "db");
const status = from("passing", "warning", "critical");
const optional = <Value>(value: fc.Arbitrary<Value>): fc.Arbitrary<Value | undefined> =>
  fc.option(value, { nil: undefined, freq: 2 });

const labels = {
  Tags: optional(fc.array(from("v1", "Blue", ""), { maxLength: 3 })),
  Port: optional(from(80, 443)),
  Meta: optional(from({ env: "prod" }, { env: "", zone: "a" }, { env: null })),
  Weights: optional(from({ Passing: 3 }, { Passing: 2, Warning: 5 })),
  TaggedAddresses: optional(from({ wan: { Address: "192.0.2.1", Port: 8443 } })),
  EnableTagOverride: optional(from(false)),
};

function put(at: Request["machine"], path: string, body?: object): Request {
  return { machine: at, method: "PUT", path, ...(body && { body }) };
}

const ttlCheck = fc.record({ TTL: from("1h"), Status: optional(status), Notes: optional(from("a note")) });
/** A check id belongs to one service, or to the node. Consul would move it to the last service that uses it. */
const checkId = fc.oneof(
  fc.tuple(id, from("", ":1", ":2", ":extra")).map(([service, end]) => `service:${service}${end}`),
  from("disk"),
);

const agentWrites = [
  fc
    .tuple(
      machine,
      fc.record({ ID: optional(id), Name: name, ...labels, Checks: fc.array(ttlCheck, { maxLength: 2 }) }),
      fc.boolean(),
      from("", "?replace-existing-checks=true"),
    )
    .map(([at, service, hasAddress, query]) =>
      put(at, `agent/service/register${query}`, { ...service, Address: hasAddress ? at : "" }),
    ),
  fc.tuple(machine, id).map(([at, service]) => put(at, `agent/service/deregister/${service}`)),
  fc.tuple(machine, optional(id), ttlCheck).map(([at, ServiceID, check]) =>
    put(at, "agent/check/register", {
      ...check,
      ServiceID,
      Name: ServiceID ? `service:${ServiceID}:extra` : "disk",
    }),
  ),
  fc.tuple(machine, checkId).map(([at, check]) => put(at, `agent/check/deregister/${check}`)),
  fc
    .tuple(machine, from("pass", "warn", "fail"), checkId)
    .map(([at, verb, check]) => put(at, `agent/check/${verb}/${check}?note=${verb}`)),
  fc
    .tuple(machine, optional(id), fc.boolean(), from("", "&reason=repair"))
    .map(([at, service, isEnabled, reason]) =>
      put(
        at,
        `agent/${service ? `service/maintenance/${service}` : "maintenance"}?enable=${isEnabled}${reason}`,
      ),
    ),
] as const;

const externalCheck = fc
  .record({
    ServiceID: optional(id),
    Name: from("ping"),
    Status: optional(status),
    Output: optional(from("9 s")),
  })
  .map((check) => ({ ...check, CheckID: `ping:${check.ServiceID ?? "node"}` }));

const catalogWrites = [
  fc
    .record({
      Node: from(...externalNodes),
      Address: from("192.0.2.7", "db.example"),
      NodeMeta: optional(from({ rack: "7" }, { rack: "8" })),
      SkipNodeUpdate: fc.boolean(),
      Service: optional(
        fc.record({ ID: optional(id), Service: name, Address: from("", "192.0.2.9"), ...labels }),
      ),
      Check: optional(externalCheck),
    })
    .map((body) => put(machines[0], "catalog/register", body)),
  fc
    .tuple(
      from(...externalNodes),
      from({}, { ServiceID: "web" }, { ServiceID: "main" }, { CheckID: "ping:web" }),
    )
    .map(([Node, what]) => put(machines[1], "catalog/deregister", { Node, ...what })),
] as const;

/** Filters on the fields below `prefix`. Some name a field that the list does not have, or misuse its type. */
function filters(matches: readonly string[]): fc.Arbitrary<string> {
  const one = fc.oneof(
    { arbitrary: from(...matches), weight: 20 },
    from("Nothing == 1", `${matches[0]} and`),
  );
  return fc.oneof(
    one,
    one.map((match) => `not ${match}`),
    fc.tuple(one, from("and", "or"), one).map((parts) => parts.join(" ")),
    fc.tuple(one, one, one).map(([a, b, c]) => `not (${a} or ${b}) or ${c} and ${a}`),
  );
}

const onService = (prefix: string): string[] => [
  `${prefix}Port == 80`,
  `${prefix}Port != "0"`,
  `${prefix}Port == eighty`,
  `${prefix}Kind == ""`,
  `${prefix}Connect.Native == false`,
  `v1 in ${prefix}Tags`,
  `${prefix}Tags not contains Blue`,
  `${prefix}Tags is empty`,
  `${prefix}Tags == v1`,
  `${prefix}Meta.env == prod`,
  `${prefix}Meta["env"] != ""`,
  `env in ${prefix}Meta`,
  `ro in ${prefix}Meta.env`,
  `${prefix}Meta.env matches "^p"`,
  `${prefix}ID not matches \`\\d$\``,
  `${prefix}Weights.Warning == 0`,
  `${prefix}TaggedAddresses.wan.Port == 8443`,
];
const onCheck = (prefix: string): string[] => [
  `${prefix}Status == passing`,
  `${prefix}Status != passing`,
  `${prefix}ServiceID == ""`,
  `extra not in ${prefix}CheckID`,
  `${prefix}Type == ttl`,
];
const onNode = (prefix: string): string[] => [`${prefix}Meta.rack != 7`, `${prefix}Node matches "^db"`];

function get(paths: fc.Arbitrary<string>, matches: readonly string[], more = [""]): fc.Arbitrary<Request> {
  return fc
    .tuple(machine, paths, from(...more), optional(filters(matches)))
    .map(([at, path, query, filter]) => ({
      machine: at,
      method: "GET",
      path: `${path}?${query}${filter === undefined ? "" : `&filter=${encodeURIComponent(filter)}`}`,
    }));
}

const under = (path: string, last: fc.Arbitrary<string>): fc.Arbitrary<string> =>
  last.map((end) => `${path}/${end}`);
const node = from(...externalNodes, machines[1], "none");
const selections = ["", "tag=v1", "tag=blue&tag=v1", "node-meta=rack:7"];

const reads = [
  get(from("agent/services"), onService("")),
  // Consul 1.7 does not always refuse an invalid filter here.
  get(from("agent/checks"), onCheck("")).filter(
    ({ path }) => !/Nothing|and(?:\)|%20(?:and|or)|$)/.test(path),
  ),
  get(
    under("health/service", name),
    [...onService("Service."), ...onCheck("Checks."), ...onNode("Node.")],
    [...selections, "passing"],
  ),
  get(under("catalog/service", name), [...onService("Service"), "NodeMeta is empty"], selections),
  get(under("catalog/node", node), onService("")),
  get(from("catalog/nodes"), onNode(""), ["", "node-meta=rack:8"]),
  // Not `health/checks`: Consul lists the checks of a renamed service under its old name.
  get(under("health/node", node), onCheck("")),
  get(under("health/state", from("any", "warning", "critical")), onCheck("")),
  fc
    .tuple(
      machine,
      fc.oneof(
        under("agent/service", id),
        under("agent/health/service/id", id),
        under("agent/health/service/name", name),
        from("catalog/services"),
      ),
    )
    .map(([at, path]): Request => ({ machine: at, method: "GET", path })),
] as const;

export const requests: fc.Arbitrary<Request[]> = fc.array(
  fc.oneof(
    { arbitrary: agentWrites[0], weight: 3 },
    ...agentWrites,
    catalogWrites[0],
    ...catalogWrites,
    ...reads,
  ),
  { maxLength: 40, size: "max" },
);
