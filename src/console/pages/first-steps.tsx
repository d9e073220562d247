/** Shown while nothing is registered: how to begin. The page changes by itself when it has worked. */

import { useState } from "preact/hooks";
import { instancePath } from "../../client/cluster/paths.ts";
import { manualAddress } from "../../base/lib/manual.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { memberUrl, token } from "../api.ts";
import { Code } from "../components/code.tsx";
import { Mark } from "../components/marks.tsx";

export function FirstSteps({ namespace }: { readonly namespace: string }) {
  const [way, setWay] = useState<keyof typeof ways>("curl");
  return (
    <div class="first">
      <h1>Register your first instance</h1>
      <p>
        Nothing is registered in namespace {namespace} yet. Try one of these, or read{" "}
        <a href={manualAddress()}>the manual</a>.
      </p>
      <div class="tabs" role="tablist" aria-label="Ways to register">
        {(Object.keys(ways) as (keyof typeof ways)[]).map((name) => (
          <button key={name} role="tab" aria-selected={way === name} onClick={() => setWay(name)}>
            {name}
          </button>
        ))}
      </div>
      <div role="tabpanel" aria-label={way}>
        <Code text={ways[way](memberUrl, namespace)} />
        {way === "Node" && (
          <>
            <p>
              Save it as <code>web.mjs</code>. Then install the client from a checkout of Rollcall, and run
              it:
            </p>
            <Code text={install} />
          </>
        )}
      </div>
      {token.get() !== null && (
        <p class="quiet">
          First put a token that may write into the environment: <code>export ROLLCALL_TOKEN=…</code>
        </p>
      )}
      <p class="waiting" role="status">
        <Mark sign="starting" /> Waiting for it. This page shows it at once.
      </p>
    </div>
  );
}

const install = `(cd CHECKOUT/src/client && npm pack)
npm install CHECKOUT/src/client/rollcall-client-*.tgz
node web.mjs`;

const ways = {
  curl: (origin: string, namespace: string) =>
    `curl -X PUT ${origin}${instancePath({ namespace, service: "web", id: "a1" })} \\
  ${token.get() === null ? "" : `-H "Authorization: Bearer $ROLLCALL_TOKEN" `}-d '{"host": "127.0.0.1", "port": 3000, "ttlMs": 600000}'`,
  Node: (origin: string, namespace: string) =>
    `import { createServer } from "node:http";
import { Registry } from "@rollcall/client";

const registry = new Registry({ servers: ["${origin}"] });
const server = createServer((request, response) => response.end("hello\\n")).listen(0);
await registry.register({ ${namespace === "default" ? "" : `namespace: "${namespace}", `}service: "web", server });`,
  "Command line": (origin: string, namespace: string) =>
    `${rollcall} register web a1 --host 127.0.0.1 --port 3000 --ttl 10m \\
  --server ${origin}${namespace === "default" ? "" : ` -n ${namespace}`}`,
};
