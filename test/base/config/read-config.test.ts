import { advertisedUrls } from "../../../src/base/config/addresses.ts";
import { expect, test } from "vitest";
import { ConfigError } from "../../../src/base/config/start-error.ts";
import { optionNames, options, variableOf, type OptionName } from "../../../src/base/config/options.ts";
import { readConfig, type ConfigSources } from "../../../src/base/config/read-config.ts";

const minimal = { id: "n1", members: "n1=http://127.0.0.1:7501" };

function read(sources: Partial<Omit<ConfigSources, "file">> & { readonly file?: unknown }) {
  const { flags = minimal, env = {}, file } = sources;
  const text = typeof file === "string" ? file : JSON.stringify(file);
  return readConfig({ flags, env, file: file === undefined ? null : { path: "rollcall.json", text } });
}

function problemsOf(sources: Parameters<typeof read>[0]): readonly string[] {
  try {
    read(sources);
  } catch (error) {
    if (error instanceof ConfigError) return error.problems;
    throw error;
  }
  return [];
}

test("a flag wins over the environment, the environment over the file, the file over the default", () => {
  const file = { electionMs: 4001, heartbeatMs: 201, tickMs: 51 };
  const env = { ROLLCALL_ELECTION_MS: "4002", ROLLCALL_HEARTBEAT_MS: "202", ROLLCALL_DISK_STALL_MS: "9000" };
  const config = read({ flags: { ...minimal, electionMs: "4003" }, env, file });
  expect(config).toMatchObject({ electionMs: 4003, heartbeatMs: 202, tickMs: 51, diskStallMs: 9000 });
  expect(config.electionGraceMs).toBe(2000);
});

/** Something else than the default, that goes with what `minimal` says. */
const texts: Partial<Record<OptionName, string>> = {
  id: "n1",
  data: "elsewhere",
  listen: "127.0.0.1:8401",
  peerListen: "127.0.0.1:8501",
  advertise: "http://10.0.0.1:7401",
  peerAdvertise: "http://127.0.0.1:7501",
  members: "n1=http://127.0.0.1:7501",
  join: "http://10.0.0.2:7401",
  peerSecretFile: "secret",
  authTokensFile: "tokens.json",
  joinTokenFile: "token",
  tlsCertFile: "n1.crt",
  tlsKeyFile: "n1.key",
  tlsCaFile: "ca.crt",
  tlsMode: "both,etcd=tls",
  peerTlsCertFile: "peer.crt",
  peerTlsKeyFile: "peer.key",
  peerTlsCaFile: "peer-ca.crt",
  peerTlsMode: "both",
  allowedHosts: "registry.example.com",
  checkNetworks: "10.0.0.0/8,fd00::/8",
  trustedProxies: "10.0.0.5/32",
  insecure: "yes",
  headerRegistries: "/registry=X-Gee",
  consulListen: "127.0.0.1:8500",
  etcdListen: "127.0.0.1:2379",
  zookeeperListen: "127.0.0.1:2379",
  nacosListen: "127.0.0.1:8848",
  xdsListen: "127.0.0.1:7443",
  dnsListen: "127.0.0.1:8600",
  dnsReads: "default/services",
  dnsDomains: "example.com",
  mdnsService: "web",
  logLevel: "warn",
  logFormat: "json",
};

const withTls = {
  id: "n1",
  members: "n1=https://127.0.0.1:7501",
  authTokensFile: "tokens.json",
  tlsCertFile: "c",
  tlsKeyFile: "k",
  tlsCaFile: "a",
  peerTlsCertFile: "pc",
  peerTlsKeyFile: "pk",
  peerTlsCaFile: "pa",
};

test.each(optionNames)("%s is the same option as a flag, as a variable, and in a file", (name) => {
  const fallback = options[name].fallback;
  const text = texts[name] ?? String(Number(fallback) + 1);
  const isJoining = name === "join" || name === "joinTokenFile";
  const base: Partial<Record<OptionName, string>> = isJoining
    ? { id: "n1", join: "http://10.0.0.2:7401" }
    : name === "peerTlsMode"
      ? { ...withTls, ...minimal }
      : /tls/i.test(name)
        ? withTls
        : minimal;
  const { [name]: _, ...others } = base;
  const byFlag = read({ flags: { ...others, [name]: text } })[name];
  expect(byFlag).not.toEqual(fallback);
  expect(read({ flags: others, env: { [variableOf(name)]: text } })[name]).toEqual(byFlag);
  // A number may stand there as one.
  const inFile = typeof fallback === "number" ? [text, Number(text)] : [text];
  for (const value of inFile) expect(read({ flags: others, file: { [name]: value } })[name]).toEqual(byFlag);
});

test("the file takes numbers, strings and an object of members", () => {
  const members = { n1: "http://10.0.0.1:7501", n2: "http://10.0.0.2:7501" };
  const config = read({ flags: {}, file: { id: "n2", members, tickMs: 40, logLevel: "warn" } });
  expect(config).toMatchObject({ id: "n2", tickMs: 40, logLevel: "warn" });
  expect(config.members).toEqual([
    { id: "n1", peerUrl: "http://10.0.0.1:7501" },
    { id: "n2", peerUrl: "http://10.0.0.2:7501" },
  ]);
});

test("values that people and templates write in a file are understood as flags are", () => {
  const members = ["n1=http://127.0.0.1:7501", "n2=http://127.0.0.1:7502"];
  const given = { members, allowedHosts: ["a.example", "b.example"], insecure: true, logLevel: "INFO" };
  const inFile = read({ flags: { id: "n1" }, file: { ...given, join: null, advertise: "" } });
  const [allowedHosts, insecure, logLevel] = ["a.example,b.example", "yes", "info"];
  expect(inFile).toEqual(
    read({ flags: { id: "n1", members: members.join(","), allowedHosts, insecure, logLevel } }),
  );
});

test.each(["True", "TRUE", "yes"])("%s means yes", (insecure) => {
  expect(read({ flags: { ...minimal, insecure } }).insecure).toBe("yes");
});

test("members keep the order of the list, because the first one creates the cluster", () => {
  const members = "n9=http://127.0.0.1:1,n1=http://127.0.0.1:2";
  expect(read({ flags: { id: "n1", members } }).members.map(({ id }) => id)).toEqual(["n9", "n1"]);
});

const refused: readonly (readonly [given: Parameters<typeof read>[0], problem: RegExp])[] = [
  [{ flags: {} }, /--id is missing/],
  [
    { flags: { ...minimal, tickMs: "fast" } },
    /^--tick-ms must be a whole number, 5 to 1,000 ms; it is "fast"\.$/,
  ],
  [{ flags: { ...minimal, tickMs: "4" } }, /--tick-ms must be a whole number, 5 to 1,000 ms/],
  [{ flags: { ...minimal, tickMs: "1001" } }, /--tick-ms must be/],
  [{ flags: { ...minimal, tickMs: "1e2" } }, /--tick-ms must be/],
  [{ flags: { ...minimal, listen: "7401" } }, /--listen must be HOST:PORT/],
  [{ flags: { ...minimal, listen: "127.0.0.1:65536" } }, /--listen must be HOST:PORT/],
  [{ flags: { ...minimal, id: "-n1" } }, /--id must be a name/],
  [{ flags: { ...minimal, id: "n 1" } }, /--id must be a name/],
  [{ flags: { ...minimal, id: `n${"1".repeat(128)}` } }, /--id must be a name/],
  [{ flags: { ...minimal, logLevel: "loud" } }, /--log-level must be one of debug, info, warn, error/],
  [{ flags: { ...minimal, advertise: "ftp://n1:7401" } }, /--advertise must be http:\/\/HOST:PORT/],
  [
    { flags: { ...minimal, advertise: "http://n1:7401/v1" } },
    /--advertise must be http:\/\/HOST:PORT or https:\/\/HOST:PORT, with/,
  ],
  [{ flags: { id: "n1", members: "n1" } }, /--members must be ID=URL.*the URL of n1/],
  [{ flags: { id: "n1", members: "n1=http://a:1,n1=http://b:1" } }, /n1 is there twice/],
  [
    { flags: { id: "n4", members: "n1=http://a:1,n2=http://b:1" } },
    /names n1, n2, but not this member \(--id n4\)/,
  ],
  [{ flags: { ...minimal, join: "http://a:1" } }, /not both/],
  [{ flags: { ...minimal, tlsCertFile: "n1.crt" } }, /--tls-cert-file and --tls-key-file belong together/],
  [{ flags: { ...minimal, tlsCaFile: "ca.crt" } }, /--tls-ca-file needs --tls-cert-file/],
  [{ flags: { ...minimal, peerTlsCertFile: "n1.crt" } }, /--peer-tls-ca-file belong together/],
  [{ flags: { ...withTls, members: "n1=http://a:1" } }, /http:\/\/a:1 .* must begin with https/],
  [{ flags: { ...minimal, peerTlsMode: "both" } }, /--peer-tls-mode both needs --peer-tls-cert-file/],
  [{ flags: { ...withTls, peerTlsMode: "both", members: "n1=https://a:1" } }, /must begin with http:\/\//],
  [
    { flags: { ...withTls, peerTlsMode: "both", members: "n1=http://a:1", peerListen: "10.0.0.1:7501" } },
    /trusts anyone .* with --peer-tls-mode both a connection needs no certificate, so give --peer-secret-file/,
  ],
  [{ flags: { id: "n1", members: "n1=https://a:1" } }, /https:\/\/ needs --peer-tls-cert-file/],
  [{ flags: { id: "n1", peerListen: "0.0.0.0:1" } }, /give --peer-advertise/],
  [
    { flags: { ...minimal, listen: "0.0.0.0:7401" } },
    /^--listen 0\.0\.0\.0:7401 lets anyone .* give --auth-tokens-file/,
  ],
  [
    {
      flags: {
        ...minimal,
        listen: "0.0.0.0:7401",
        authTokensFile: "tokens.json",
        peerListen: "10.0.0.1:7501",
      },
    },
    /^--peer-listen 10\.0\.0\.1:7501 trusts anyone .* give --peer-tls-cert-file or --peer-secret-file/,
  ],
  [{ flags: { ...minimal, allowedHosts: "http://registry" } }, /--allowed-hosts must be host names/],
  [{ flags: { ...minimal, headerRegistries: "/_rpc_/" } }, /--header-registries must be PATH=HEADERS/],
  [{ flags: { ...minimal, headerTtlMs: "999" } }, /--header-ttl-ms \(999\) must be 0 or at least 1000/],
  [
    { flags: { ...minimal, heartbeatMs: "20" } },
    /--heartbeat-ms \(20\) must not be less than --tick-ms \(50\)/,
  ],
  [{ flags: { ...minimal, electionMs: "299" } }, /--election-ms \(299\) must be at least three times/],
  [{ flags: { ...minimal, diskStallMs: "999" } }, /--disk-stall-ms \(999\) must not be less than/],
  [
    { env: { ROLLCALL_ELECTOIN_MS: "5" } },
    /ROLLCALL_ELECTOIN_MS is not an option; did you mean ROLLCALL_ELECTION_MS\?/,
  ],
  [{ env: { ROLLCALL_TICK_MS: "x" } }, /^ROLLCALL_TICK_MS must be a whole number/],
  [{ file: { tickms: 50 } }, /"tickms" in line 1 of rollcall.json is not an option; did you mean tickMs\?/],
  [
    { file: { colour: "red" } },
    /"colour" in line 1 of rollcall.json is not an option; \.\/scripts\/rollcall options lists them all/,
  ],
  [
    { file: '{\n"tickMs": [50, 60]}' },
    /^"tickMs" in line 2 of rollcall.json must be a whole number, 5 to 1,000 ms; it is "50,60"\.$/,
  ],
  [{ flags: { ...minimal, insecure: "constructor" } }, /--insecure must be one of no, yes/],
  [{ file: { tickMs: true } }, /"tickMs" in line 1 of rollcall.json must be a whole number.*; it is "true"/],
  [{ file: "{" }, /The config file rollcall.json has an error in line 1: a } is missing at the end\.$/],
  [{ file: "[]" }, /must hold one JSON object/],
];

test.each(refused)("%j is refused with a sentence", (given, problem) => {
  expect(problemsOf(given).join("\n")).toMatch(problem);
});

test("all problems are reported at once", () => {
  const problems = problemsOf({
    flags: { ...minimal, tickMs: "x" },
    env: { ROLLCALL_DATUM: "d" },
    file: { a: 1 },
  });
  expect(problems).toHaveLength(3);
});

test("variables that Kubernetes sets for a Service named rollcall are ignored", () => {
  const env = {
    ROLLCALL_SERVICE_HOST: "10.0.0.1",
    ROLLCALL_SERVICE_PORT: "7401",
    ROLLCALL_SERVICE_PORT_HTTP: "7401",
    ROLLCALL_PORT: "tcp://10.0.0.1:7401",
    ROLLCALL_PORT_7401_TCP_ADDR: "10.0.0.1",
    ROLLCALL_PEERS_SERVICE_HOST: "10.0.0.2",
  };
  expect(problemsOf({ env })).toEqual([]);
});

test("no option has a variable that looks like one of Kubernetes", () => {
  const env = Object.fromEntries(optionNames.map((name) => [variableOf(name), ""]));
  // Each is empty, so each is complained of, except where empty text is a value.
  const complaints = problemsOf({ flags: {}, env }).join("\n");
  for (const name of optionNames) expect(complaints).toContain(variableOf(name));
});

test("every default is valid when written as text", () => {
  const written = optionNames.filter((name) => ["number", "string"].includes(typeof options[name].fallback));
  expect(written.length).toBeGreaterThan(15);
  for (const name of written) {
    const { fallback, parse } = options[name];
    const text = JSON.stringify(fallback).replaceAll('"', "");
    expect([name, parse(text)]).toEqual([name, fallback]);
  }
});

test("with TLS, addresses begin with https://, and the peer port needs no secret", () => {
  const { members: _, ...others } = withTls;
  const config = read({ flags: { ...others, join: "https://10.0.0.2:7401", peerListen: "10.0.0.1:7501" } });
  expect(advertisedUrls(config, { client: 7401, peer: 7501 })).toEqual({
    clientUrl: "https://127.0.0.1:7401",
    peerUrl: "https://10.0.0.1:7501",
  });
});

test("with tokens, DNS needs an option that says what it may read", () => {
  const flags = { ...minimal, authTokensFile: "tokens.json", dnsListen: "127.0.0.1:8600" };
  expect(() => read({ flags })).toThrow("give --dns-reads default/services");
  expect(() => read({ flags: { ...flags, dnsReads: "keys" } })).toThrow(
    "--dns-reads must be services as in a grant",
  );
  expect(read({ flags: { ...flags, dnsReads: "a/services,services:b-" } }).dnsReads).toHaveLength(2);
});

test("for trials, --insecure yes opens the ports to everybody", () => {
  const open = { ...minimal, listen: "0.0.0.0:7401", peerListen: "10.0.0.1:7501" };
  expect(read({ flags: { ...open, insecure: "yes" } }).listen.host).toBe("0.0.0.0");
});

test("an option that the file has twice is refused, because one of its values would be dropped", () => {
  const file = '{"electionMs": 3001,\n"electionMs": 3002}';
  expect(() => read({ flags: minimal, file })).toThrow('in line 1: "electionMs" is repeated further down');
});
