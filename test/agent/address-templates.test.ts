import type { NetworkInterfaceInfo } from "node:os";
import { expect, test } from "vitest";
import { withAddresses } from "../../src/agent/address-templates.ts";
import { setupOf } from "../../src/agent/setup.ts";

const at = (...cidrs: string[]) =>
  cidrs.map(
    (cidr) =>
      ({
        cidr,
        address: cidr.split("/")[0],
        family: cidr.includes(":") ? "IPv6" : "IPv4",
      }) as NetworkInterfaceInfo,
  );
const all = {
  lo: at("127.0.0.1/8", "::1/128"),
  eth0: at("fe80::1/64", "2a00::7/16", "93.184.0.7/24"),
  eth1: at("fd00::7/8", "10.0.0.7/24"),
  "eth1.5": at("192.168.0.7/24"),
  docker0: at("172.17.0.1/16"),
};

test.for([
  ["{{ GetPrivateIP }}", "eth1", "10.0.0.7"],
  ["{{GetPrivateIP}}", "eth0", "172.17.0.1"],
  ['{{ GetInterfaceIP "eth0" }}', "eth1", "93.184.0.7"],
  ['{{- GetInterfaceIP "^eth1\\\\.5$" -}}', "eth1", "192.168.0.7"],
  ["127.0.0.1 {{ GetInterfaceIP `docker` }} {{ GetPrivateIP }}", "eth1", "127.0.0.1 172.17.0.1 10.0.0.7"],
] as const)("%s with the default route at %s is %s", ([text, preferred, address]) => {
  expect(withAddresses(text, { all, preferred })).toBe(address);
});

test("a template never stands for a loopback, link-local or public address by mistake", () => {
  const interfaces = { all: { lo: all.lo, eth0: all.eth0, eth1: at("169.254.0.7/16") }, preferred: "eth0" };
  for (const text of ["{{ GetPrivateIP }}", '{{ GetInterfaceIP "lo|eth1" }}'])
    expect(() => withAddresses(text, interfaces)).toThrow(`no address for ${text}`);
});

const absent = '{{ GetInterfaceIP "no-such-interface" }}';

test.for(["advertiseAddr", "bindAddr", "clientAddr", "httpAddr", "dnsAddr", "advertise", "client"])(
  "%s takes a template",
  (name) => {
    const given = { [name]: absent };
    expect(() => setupOf({ paths: [], server: [], ...given }, given)).toThrow(
      "this machine has no address for",
    );
  },
);
