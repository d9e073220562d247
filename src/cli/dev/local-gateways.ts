/** The gateways of `rollcall dev --gateways`: their ports, and how their addresses are shown. */

import { gatewaysWithPort } from "../../base/config/gateways.ts";

/** With `rollcall dev` at its default port, the first member listens where each protocol's clients expect it. */
export const usualBasePort = 7_400;

/** Nacos clients use this second port for gRPC. */
const nacosGrpcOffset = 1_000;

/** Each further member takes the next port. `--port` moves all ports by the same distance. */
function portOf(usual: number, basePort: number, memberIndex: number): number {
  return usual + basePort - usualBasePort + memberIndex;
}

export function gatewayOptionsOf(basePort: number, memberIndex: number): Readonly<Record<string, string>> {
  return Object.fromEntries(
    gatewaysWithPort.map(({ switchedBy, port }) => [
      switchedBy,
      `127.0.0.1:${portOf(port.usual, basePort, memberIndex)}`,
    ]),
  );
}

export function gatewayPortsOf(basePort: number, memberIndex: number): readonly number[] {
  return gatewaysWithPort.flatMap(({ name, port }) => {
    const own = portOf(port.usual, basePort, memberIndex);
    return name === "nacos" ? [own, own + nacosGrpcOffset] : [own];
  });
}

/** One line for each protocol, with what its clients are given. */
export function gatewayLines(basePort: number, size: number): readonly string[] {
  const atAll = (usual: number, text = (address: string) => address): string =>
    Array.from({ length: size }, (_, index) => text(`127.0.0.1:${portOf(usual, basePort, index)}`)).join(",");
  const api = `http://127.0.0.1:${basePort + 1}`;
  const rows: readonly (readonly [string, string])[] = [
    ...gatewaysWithPort.map(({ title, port }) => [title, atAll(port.usual)] as const),
    ["Eureka", atAll(usualBasePort + 1, (address) => `http://${address}/eureka/`)],
    ["Prometheus", `${api}/http_sd`],
    ["discovery", `${api}/discovery/nodes`],
    ["text", `${api}/text/SERVICE`],
    ["GeeRPC", `${api}/_geerpc_/registry`],
  ];
  return rows.map(([title, address]) => `${title.padEnd(12)}${address}`);
}
