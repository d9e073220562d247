import { host, type Driver, type Endpoint, type Subscriber } from "../driver.ts";
import { ask, noKeys, noMembers, portsIn, repeating } from "../driver-parts.ts";
import { httpRefusal, StatusError } from "../refusal.ts";

interface Listed {
  readonly addrs: readonly string[];
}

/** Resolves with null if nothing has changed. */
async function call<Data>(at: Endpoint, method: string, target: string): Promise<Data | null> {
  const response = await ask(at, `/discovery/${target}`, { method });
  const { code, data, message } = (await response.json()) as { code: number; data?: Data; message?: string };
  if (code !== 0 && code !== -304) throw new StatusError(-code, message ?? "");
  return data ?? null;
}

const portsOf = (instances: readonly Listed[]): readonly number[] =>
  portsIn(instances.map(({ addrs }) => addrs[0] ?? ""));

/** As brpc does. */
async function list(at: Endpoint, service: string): Promise<readonly number[]> {
  const data = await call<Record<string, { instances: Listed[] }>>(
    at,
    "GET",
    `fetchs?appid=${service}&status=1`,
  );
  return portsOf(data?.[service]?.instances ?? []);
}

/** As kratos does. */
async function subscribe(at: Endpoint, service: string): Promise<Subscriber> {
  let last = { instances: {} as Record<string, Listed[]>, latest_timestamp: 0 };
  let notices = 0;
  const poll = async (): Promise<void> => {
    const target = `polls?appid=${service}&latest_timestamp=${last.latest_timestamp}`;
    const found = (await call<Record<string, typeof last>>(at, "GET", target))?.[service];
    if (found !== undefined) notices += 1;
    last = found ?? last;
  };
  await poll();
  const pollOn = async (): Promise<void> => {
    for (;;) await poll();
  };
  return {
    notices: () => notices,
    ports: () => portsOf(last.instances[""] ?? []),
    ended: pollOn().catch((error: unknown) => error),
  };
}

export const drivers: readonly Driver[] = [
  {
    title: "discovery",
    list,
    provide: (at, service, port) =>
      repeating(() =>
        call(at, "POST", `register?appid=${service}&hostname=p${port}&addrs=grpc://${host}:${port}`),
      ),
    subscribe,
    store: noKeys,
    members: noMembers,
    refusalOf: httpRefusal,
    exceptions: {},
  },
];
