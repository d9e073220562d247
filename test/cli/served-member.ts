/** The real HTTP API over a member without a cluster, which names itself where it really answers. */

import type { LocalMember } from "../support/local-member.ts";
import { serve } from "../protocols/native/harness.ts";

export async function servedMember(
  options: Parameters<typeof serve>[0] = {},
): Promise<{ readonly url: string; readonly member: LocalMember }> {
  const { url, member } = await serve(options);
  const picture = await member.cluster();
  member.cluster = async () => {
    const raft = { ...picture.raft, membership: { ...picture.raft.membership, learners: [] } };
    const [self] = picture.members;
    return { ...picture, raft, members: self === undefined ? [] : [{ ...self, clientUrl: url }] };
  };
  return { url, member };
}
