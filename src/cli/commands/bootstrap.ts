import type { Command } from "commander";
import { hostname } from "node:os";
import { hostAndPort, withoutBrackets } from "../../base/lib/host-and-port.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import { forEnvoy } from "../envoy.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import type { GlobalOptions } from "../global-options.ts";
import { asJson, print } from "../output/output.ts";

interface Address {
  readonly host: string;
  readonly port: number;
}

interface Options {
  readonly zone?: string;
  readonly tls?: true;
  readonly envoy?: string;
}

export function define(command: Command): void {
  command
    .argument("<addresses>", "HOST:PORT of --xds-listen, as clients reach it; separate several with commas")
    .option("--zone <name>", "the client's zone: instances in it are preferred")
    .option("--tls", "the members use TLS; --ca-file names their CA")
    .option("--envoy <address>", "prints a configuration for Envoy instead, which listens at HOST:PORT")
    .addHelpText("after", help)
    .action((text: string, { zone, tls, envoy }: Options) => {
      const { token, caFile, namespace } = command.optsWithGlobals<GlobalOptions>();
      const addresses = text.split(",").map((one) => addressIn(one.trim()));
      const metadata = {
        ...(token !== undefined && { token }),
        ...(namespace !== "default" && { namespace }),
      };
      const node = {
        id: hostname(),
        // gRPC for Node refuses a file without it.
        locality: zone === undefined ? {} : { zone },
        ...(Object.keys(metadata).length > 0 && { metadata }),
      };
      const isEncrypted = tls === true || caFile !== undefined;
      if (envoy === undefined)
        return print(asJson(forGrpc(addresses, node, isEncrypted ? { caFile } : null)));
      if (isEncrypted && caFile === undefined)
        throw new CommandFailure(
          exitCodes.usage,
          "With TLS, Envoy needs --ca-file: it does not read the system's trusted CAs. These are often in /etc/ssl/certs/ca-certificates.crt.",
        );
      print(asJson(forEnvoy(addresses, node, { listen: addressIn(envoy), caFile })));
    });
}

function addressIn(text: string): Address {
  const [, host, port] = /^([^/\s,]+):(\d{1,5})$/.exec(text) ?? [];
  if (host !== undefined) return { host: withoutBrackets(host), port: Number(port) };
  throw new CommandFailure(exitCodes.usage, `"${text}" is not an address such as registry.example.com:7443.`);
}

function forGrpc(
  addresses: readonly Address[],
  node: object,
  tls: { readonly caFile: string | undefined } | null,
): object {
  const config = tls?.caFile === undefined ? {} : { ca_certificate_file: tls.caFile };
  return {
    xds_servers: addresses.map((address) => ({
      server_uri: hostAndPort(address),
      channel_creds: [tls === null ? { type: "insecure" } : { type: "tls", config }],
      server_features: ["xds_v3"],
    })),
    node,
  };
}

const help = `
gRPC programs read the file whose name is in GRPC_XDS_BOOTSTRAP, and call services as xds:///NAME.
  ${rollcall} bootstrap registry.example.com:7443 --zone z1 > xds.json
  GRPC_XDS_BOOTSTRAP=xds.json ./program

Envoy takes requests for all services: the host of a request is the name of the service.
  ${rollcall} bootstrap registry.example.com:7443 --envoy 127.0.0.1:8000 > envoy.json
  envoy -c envoy.json
  curl -H "Host: web" http://127.0.0.1:8000/

With -n NAMESPACE, names mean the services of that namespace.`;
