/** The right answer to requests that people try before they have read the manual of our own API. */

/** The first pattern that matches the whole path decides. `$1` is the beginning of that path. */
const answers: readonly (readonly [path: RegExp, answer: string])[] = [
  [
    /^(?:\/v1)?\/(?:health|healthz|healthcheck|ready|live|ping|status|actuator\/health)\/?$/,
    "GET /readyz says whether this member should get requests, and GET /livez whether its process works.",
  ],
  [
    /^(\/v1(?:\/namespaces\/[^/]+)?\/services\/[^/]+\/instances\/[^/]+)\/(?:heartbeat|keep-?alive|beat|ping)\/?$/,
    "To renew the lease, use POST $1/renew.",
  ],
  [
    /^(\/v1(?:\/namespaces\/[^/]+)?\/services\/[^/]+)(?:\/instances)?\/?$/,
    "GET $1/instances lists the instances, and PUT $1/instances/ID registers one.",
  ],
  [
    /^\/v1\/(?:agent|catalog|health|kv|session|status|txn|acl)\/.*$/,
    "Consul's API has a port of its own: see the option --consul-listen.",
  ],
  [/^\/nacos(?:\/.*)?$/, "Nacos' API has a port of its own: see the option --nacos-listen."],
  [
    /^\/v3\/(?:kv|lease|watch|auth|cluster|maintenance)(?:\/.*)?$/,
    "etcd's API has a port of its own: see the option --etcd-listen.",
  ],
];

/** A longer path is not repeated in an error. */
const pathCharsMax = 200;

/** For a request that has no endpoint. A sentence, or null. */
export function answerToGuess(url: string): string | null {
  const [path = ""] = url.split("?", 1);
  if (path.length > pathCharsMax) return null;
  const found = answers.find(([pattern]) => pattern.test(path));
  return found === undefined ? null : path.replace(...found);
}
