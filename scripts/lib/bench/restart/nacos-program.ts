// A program with a simulated Nacos client. It has no lease to give up, and never stops subscribing again.

import { leaseMs } from "../../../../src/protocols/nacos/grpc/client.ts";
import { NacosClient } from "../nacos-client.ts";
import type { Kind, Plan, Program } from "./program.ts";

export const nacos: Kind = { description: "simulated Nacos clients", gateways: ["nacos"], leaseMs, create };

interface Push {
  readonly serviceInfo: { readonly hosts: readonly { readonly ip: string; readonly healthy: boolean }[] };
}

async function create(plan: Plan): Promise<Program> {
  const response = await fetch(`https://127.0.0.1:${plan.members[0]!.nacos}/nacos/v1/auth/users/login`, {
    method: "POST",
    body: new URLSearchParams({ username: "program", password: plan.token }),
  });
  if (!response.ok) throw new Error(`the login failed: ${response.status} ${await response.text()}`);
  const { accessToken } = (await response.json()) as { readonly accessToken: string };
  const pushed = (service: string, message: string): void => {
    const { serviceInfo } = JSON.parse(message.slice(message.indexOf('{"'))) as Push;
    plan.listed(
      service,
      serviceInfo.hosts.filter(({ healthy }) => healthy).map(({ ip }) => ip),
    );
  };
  return new NacosClient({ ...plan, accessToken, isMovable: true, pushed, failed: () => {} });
}
