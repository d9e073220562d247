import { expect, test } from "vitest";
import { connectionsWithin, filesNeeded, openFilesMax } from "../../src/member/open-files.ts";

test("with enough file descriptors every limit is as configured", () => {
  const limits = connectionsWithin(filesNeeded(20_000), 20_000);
  expect(limits).toEqual({
    clients: 40_000,
    watches: 20_000,
    presences: 10_000,
    peers: 1_024,
    probes: 1_024,
  });
});

test.each([256, 512, 1_024, 20_000])("with %i file descriptors some are left for the disk", (filesMax) => {
  const { clients, watches, presences, peers, probes } = connectionsWithin(filesMax, 20_000);
  expect(clients + peers + probes).toBeLessThanOrEqual(filesMax - 128);
  expect(watches + presences).toBeLessThan(clients);
});

test("10,000 watches fit into 20,000 file descriptors", () => {
  expect(connectionsWithin(20_000, 20_000).watches).toBeGreaterThan(10_000);
});

test("the system's limit is known", () => {
  expect(openFilesMax()).toBeGreaterThan(0);
});
