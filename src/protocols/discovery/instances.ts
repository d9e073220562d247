/** Translates between an instance of the discovery protocol and one of the registry, in both directions. */

import { z } from "zod";
import { givenMetadata } from "../../base/lib/reserved.ts";
import { withoutBrackets } from "../../base/lib/host-and-port.ts";
import { effective, type Declaration, type Instance } from "../../state/registry/model.ts";
import { invalidArgument, preview } from "../../serving/input/invalid.ts";
import { numbersAsText, parseForeignJson, parseWith } from "../../serving/input/json.ts";
import { registration, toDeclaration } from "../../serving/input/registration.ts";
import { oneOf } from "../../serving/input/schema-parts.ts";
import { endpointsOf, isEndpoint, storedEndpoints, usualEndpoint } from "../common/endpoints-of.ts";
import { pairsUnder, withReservedKeysMoved } from "../common/private-metadata.ts";

/** Three missed renewals, as in the original server. */
const ttlMs = 90_000;

/** The metadata keys for fields of the protocol. A provider's own keys of these names are stored under `movedPrefix`. */
const fieldKeys = ["env", "region", "endpoints"];
const movedPrefix = "rollcall.discovery.metadata.";

/** `grpc://10.0.0.7:9000?isSecure=true`, or only the host and the port. */
const addressPattern = /^(?:([a-z][a-z0-9+.-]*):\/\/)?([^\s/?]+):(\d{1,5})(?:[/?]\S*)?$/i;

const metadataField = z.record(z.string(), z.string()).nullable();
const statusField = z.object({ status: oneOf(["1", "2"]).default("1") });

export function idOf(hostname: string, env: string): string {
  return env === "" ? hostname : `${hostname}:${env}`;
}

/** Throws `invalid_argument`. */
export function declarationIn(fields: URLSearchParams): Declaration {
  const { env, region, zone, version, metadata, status } = Object.fromEntries(fields);
  const addresses = fields.getAll("addrs").flatMap((list) => list.split(",").filter((one) => one !== ""));
  const [, scheme = null, host, digits] = addressPattern.exec(addresses[0] ?? "") ?? [];
  if (host === undefined || !addresses.every(isEndpoint)) {
    const detail = `must be addresses such as grpc://10.0.0.7:9000; got ${preview(addresses.join(","))}`;
    throw invalidArgument([{ pointer: "addrs", detail }]);
  }
  const place = { host: withoutBrackets(host), port: Number(digits) };
  const endpoints = addresses.join(" ");
  const own = Object.entries(
    (metadata && parseWith(metadataField, parseForeignJson(metadata, numbersAsText))) || {},
  );
  return toDeclaration(
    parseWith(registration, {
      ...place,
      ...(scheme && { scheme }),
      ...(zone && { zone }),
      ...(version && { version }),
      status: parseWith(statusField, { status }).status === "1" ? "up" : "starting",
      metadata: {
        ...Object.fromEntries(withReservedKeysMoved(movedPrefix, own, fieldKeys)),
        ...(env && { env }),
        ...(region && { region }),
        ...(endpoints !== usualEndpoint({ ...place, scheme }) && { endpoints }),
      },
      ttlMs,
    }),
  );
}

export function instanceJson(instance: Instance) {
  const { id } = instance;
  const declared = effective(instance);
  const { env = "", region = "", ...given } = Object.fromEntries(givenMetadata(declared));
  const { endpoints: _, ...others } = given;
  return {
    appid: instance.service,
    hostname: env !== "" && id.endsWith(`:${env}`) ? id.slice(0, -env.length - 1) : id,
    env,
    region,
    zone: declared.zone ?? "",
    addrs: endpointsOf(declared),
    version: declared.version ?? "",
    metadata: {
      ...(storedEndpoints(declared) === null ? given : others),
      ...Object.fromEntries(pairsUnder(movedPrefix, declared.metadata)),
    },
    status: declared.status === "up" ? 1 : 2,
    latest_timestamp: instance.revision,
  };
}
