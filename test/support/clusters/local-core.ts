/** A `Core` without ports, for tests of what stands directly on it. */

import { onTestFinished } from "vitest";
import { protocolTraits } from "../../../src/base/config/gateways.ts";
import { silentLogger } from "../../../src/base/observability/logger.ts";
import { Metrics } from "../../../src/serving/metrics/metrics.ts";
import type { IncomingRequest, Output } from "../../../src/serving/request.ts";
import { MemberCore, type CoreOptions } from "../../../src/serving/core.ts";
import { LocalMember } from "./local-member.ts";

export function localCore(options: Partial<CoreOptions> = {}): {
  readonly core: MemberCore;
  readonly member: LocalMember;
} {
  const metrics = new Metrics({ member: "n1", version: "0.0.0-test" });
  const core = new MemberCore({
    logger: silentLogger,
    metrics,
    memberId: "n1",
    traits: protocolTraits,
    random: () => 0,
    ...options,
  });
  const member = new LocalMember();
  core.setMember(member);
  onTestFinished(() => core.stop());
  return { core, member };
}

export function aRequest(output: Output, token: string | null = null): IncomingRequest {
  return {
    protocol: "test",
    address: "10.0.0.9",
    output,
    credentials: () => ({ token, certificateName: null }),
  };
}
