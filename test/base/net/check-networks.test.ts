/** The rule of --check-networks, as a function. Nothing here opens a connection. */

import { expect, test } from "vitest";
import { CheckNetworks } from "../../../src/base/net/check-networks.ts";

const linkLocal = [
  "169.254.1.2",
  "::ffff:169.254.1.2",
  "::ffff:a9fe:102",
  "64:ff9b::a9fe:102",
  "fe80::1%eth0",
];

test("without a list, every address is allowed except link-local ones and metadata services, however they are written", () => {
  const networks = new CheckNetworks([]);
  expect(["10.0.0.7", "127.0.0.1", "::1", "2001:db8::1"].filter((ip) => !networks.allows(ip))).toEqual([]);
  expect(
    [...linkLocal, "fd00:ec2::254", "100.100.100.200", "::ffff:100.100.100.200"].filter((ip) =>
      networks.allows(ip),
    ),
  ).toEqual([]);
});

test("with a list, only its networks are allowed", () => {
  const networks = new CheckNetworks(["10.1.0.0/16", "2001:db8::/32"]);
  const tried = ["10.1.2.3", "::ffff:10.1.2.3", "2001:db8::1", "10.2.0.1", "127.0.0.1", "::1", "2001:db9::1"];
  expect(tried.filter((ip) => networks.allows(ip))).toEqual(["10.1.2.3", "::ffff:10.1.2.3", "2001:db8::1"]);
});

test("a link-local address is allowed only by a network that is link-local itself", () => {
  const wide = new CheckNetworks(["0.0.0.0/0", "::/0"]);
  expect(linkLocal.filter((ip) => wide.allows(ip))).toEqual([]);
  const narrow = new CheckNetworks(["169.254.1.0/24"]);
  expect([narrow.allows("169.254.1.2"), narrow.allows("169.254.2.2")]).toEqual([true, false]);
});

test("the unspecified address counts as loopback, where a connection to it ends", () => {
  expect(new CheckNetworks(["0.0.0.0/8"]).allows("0.0.0.0")).toBe(false);
  expect(new CheckNetworks(["127.0.0.0/8"]).allows("0.0.0.0")).toBe(true);
});
