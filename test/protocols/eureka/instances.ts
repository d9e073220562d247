/** Random instances as Eureka's clients post them: every field may be set, empty, zero, null or absent. */

import * as fc from "fast-check";

const word = fc.stringMatching(/^[a-z][a-z0-9-]{0,8}$/);
const text = fc.oneof(word, fc.constantFrom("", "a b", "<&>\"'", "价格", '{"a":[1]}', "two\r\nlines"));
const url = fc.oneof(fc.constant(""), fc.webUrl());
const flag = fc.constantFrom("true", "false", true, false);
const port = fc.record(
  { $: fc.constantFrom<number | string>(0, 80, 443, 8080, "8443", 65_535), "@enabled": flag },
  { requiredKeys: ["$"] },
);
const seconds = fc.constantFrom(0, -1, 30, 90, 601, 1_000_000);
const key = fc.oneof(
  word,
  fc.constantFrom("zone", "version", "management.port", "a_b", "rollcall.eureka.port", "rollcall.permanent"),
);

const dataCenterInfo = fc.oneof(
  fc.record({
    "@class": fc.constant("com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo"),
    name: fc.constant("MyOwn"),
  }),
  fc.record({
    "@class": fc.constant("com.netflix.appinfo.AmazonInfo"),
    name: fc.constant("Amazon"),
    metadata: fc.record({ "instance-id": word, "availability-zone": word }),
  }),
);

/** Without `app`. */
export const postedInstance = fc.record(
  {
    instanceId: fc.oneof(word, fc.constant("Host.example:web:8080")),
    hostName: fc.oneof(
      fc.constant("Web-1.example.com"),
      fc.ipV4(),
      fc.ipV6(),
      fc.ipV6().map((ip) => `[${ip}]`),
    ),
    ipAddr: fc.oneof(fc.ipV4(), fc.ipV6()),
    sid: word.map((one) => `sid-${one}`),
    appGroupName: word.map((one) => one.toUpperCase()),
    asgName: word,
    status: fc.constantFrom("UP", "DOWN", "STARTING", "OUT_OF_SERVICE", "UNKNOWN"),
    port,
    securePort: port,
    countryId: fc.constantFrom(0, 1, 86),
    dataCenterInfo,
    leaseInfo: fc.record({ durationInSecs: seconds, renewalIntervalInSecs: seconds }, { requiredKeys: [] }),
    metadata: fc.dictionary(key, fc.oneof(text, fc.constant("x".repeat(200))), {
      maxKeys: 4,
      noNullPrototype: true,
    }),
    homePageUrl: fc.option(url),
    statusPageUrl: fc.option(url),
    healthCheckUrl: url,
    secureHealthCheckUrl: url,
    vipAddress: fc.constantFrom("web", "WEB", "web,shop", ""),
    secureVipAddress: fc.constantFrom("web", "secure"),
    lastDirtyTimestamp: fc.constantFrom<number | string>("1797526069921", 1_797_526_070_000),
  },
  { requiredKeys: ["hostName", "ipAddr", "dataCenterInfo"], noNullPrototype: true },
);

export type PostedInstance = typeof postedInstance extends fc.Arbitrary<infer Value> ? Value : never;

/** The id in the paths of an instance. */
export function idOf({ instanceId, dataCenterInfo: center, hostName }: PostedInstance): string {
  return instanceId ?? ("metadata" in center ? center.metadata["instance-id"] : hostName);
}
