/** Runs `pod/main.ts` in a pod. It uses the Node of the members' image, so the caller needs no further image. */

import { join } from "node:path";
import { createInterface } from "node:readline";
import { build } from "vite";
import type { Release } from "./release.ts";
import type { Report } from "./report.ts";

/** Watches for `aftermathMs` and until all has recovered. Resolves with what the clients saw since the last call. */
export type EndStep = (aftermathMs: number) => Promise<Report>;

export async function bundleClients(folder: string): Promise<string> {
  await build({
    configFile: false,
    publicDir: false,
    logLevel: "warn",
    ssr: { noExternal: true, external: ["vitest"] },
    build: {
      ssr: join(import.meta.dirname, "pod/main.ts"),
      outDir: folder,
      emptyOutDir: false,
      rolldownOptions: {
        // The clients share their files with helpers for tests, which the pod does not need.
        treeshake: { moduleSideEffects: false, propertyReadSideEffects: false },
        output: { entryFileNames: "clients.mjs", codeSplitting: false, comments: false },
      },
    },
  });
  return join(folder, "clients.mjs");
}

export async function startClients({ namespace, folder, plan }: Release): Promise<EndStep> {
  const files = [await bundleClients(folder), join(folder, "ca.crt"), join(folder, "client.token")];
  await namespace.kubectl(
    "create",
    "secret",
    "generic",
    "clients",
    ...files.map((file) => `--from-file=${file}`),
  );
  await namespace.send(JSON.stringify(podWith(plan.image)), "create", "--filename=-");
  await namespace.kubectl("wait", "pod/clients", "--for=condition=Ready", "--timeout=5m");
  const child = namespace.stream(
    "exec",
    "--stdin",
    "clients",
    "--",
    "node",
    "--no-warnings",
    "/clients/clients.mjs",
  );
  child.stderr.pipe(process.stderr);
  child.stdin.on("error", () => {});
  const reports = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return async (aftermathMs) => {
    child.stdin.write(`${aftermathMs}\n`);
    const line = await reports.next();
    if (line.done === true) throw new Error("The clients have ended, so this step has no figures.");
    return JSON.parse(line.value) as Report;
  };
}

function podWith(image: string): object {
  const container = {
    name: "clients",
    image,
    command: ["sleep", "infinity"],
    env: [
      { name: "NODE_EXTRA_CA_CERTS", value: "/clients/ca.crt" },
      { name: "ROLLCALL_TOKEN", valueFrom: { secretKeyRef: { name: "clients", key: "client.token" } } },
    ],
    resources: { requests: { cpu: "100m", memory: "256Mi" } },
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
    volumeMounts: [{ name: "clients", mountPath: "/clients" }],
  };
  const spec = {
    terminationGracePeriodSeconds: 0,
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } },
    containers: [container],
    volumes: [{ name: "clients", secret: { secretName: "clients" } }],
  };
  return { apiVersion: "v1", kind: "Pod", metadata: { name: "clients" }, spec };
}
