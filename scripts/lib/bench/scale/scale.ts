// The sizes that large users report, one after the other.

import { programOf } from "../same-client.ts";
import { held } from "./held.ts";
import { instances } from "./instances.ts";
import { largeService } from "./large-service.ts";
import { streams } from "./streams.ts";

type Options = Readonly<Record<string, string | undefined>>;

export async function scale({
  requests = "streams,service,instances,held",
  ...given
}: Options): Promise<void> {
  const seconds = Number(given["seconds"] ?? 20);
  const countOr = (usual: number): number => Number(given["count"] ?? usual);
  const program = programOf(given["commit"]);
  const all: Readonly<Record<string, () => Promise<void>>> = {
    streams: () => streams(program, countOr(40_000), seconds / 2),
    service: () => largeService(program, countOr(2_000), seconds),
    instances: () => instances(program, countOr(1_000_000), Number(given["members"] ?? 1), seconds),
    held: () => held(program, countOr(5_000), seconds / 2),
  };
  for (const name of requests.split(",")) {
    const measure = all[name];
    if (measure === undefined) throw new Error(`${name} is not one of ${Object.keys(all).join(", ")}`);
    await measure();
  }
}
