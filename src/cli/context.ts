/** What every command needs: the API, the namespace, and functions that print. */

import type { Command } from "commander";
import { Api } from "./requests/api.ts";
import { HttpTransport } from "../client/cluster/transport.ts";
import { cleanToken, tokenRule } from "../base/lib/access-token.ts";
import { CommandFailure, exitCodes } from "./exit-codes.ts";
import { caSourceOf, serversOf, type GlobalOptions } from "./global-options.ts";
import type { Connection } from "./requests/http.ts";
import { asJson, asText, print, type Style, type Table } from "./output/output.ts";
import { savedSecret } from "./access/saved-logins.ts";
import { isTyped } from "./unused-options.ts";

export interface Context {
  readonly api: Api;
  readonly connection: Connection;
  readonly namespace: string;
  /** With --namespace, and not by default or by a variable. */
  readonly isNamespaceTyped: boolean;
  readonly style: Style;
  readonly isJson: boolean;
  readonly printTable: <Row>(table: Table<Row>) => void;
  /** Prints a sentence, or with `-o json` the value, and with `-o name` the names of what was changed. */
  readonly printDone: (sentence: string, json: unknown, names?: readonly string[]) => void;
}

/** Without --token, the requests carry the saved login. */
export function contextOf(command: Command, { hasToken = true } = {}): Context {
  const {
    namespace,
    output: format,
    headings: hasHeadings,
    timeout,
    token: given,
  } = command.optsWithGlobals<GlobalOptions>();
  const servers = serversOf(command);
  const token = hasToken ? (given ?? savedSecret(servers)) : null;
  const clean = token === null ? undefined : cleanToken(token);
  if (clean === null) throw new CommandFailure(exitCodes.usage, `${tokenRule}.`);
  const transport = new HttpTransport({
    token: clean,
    clientName: "rollcall command",
    keepsProcessAlive: true,
    // Somebody has asked for it.
    responseBytesMax: Number.POSITIVE_INFINITY,
  });
  const connection = {
    servers,
    timeoutMs: timeout,
    token: clean ?? null,
    transport,
    ca: caSourceOf(command),
  };
  const isJson = format === "json";
  const style = { format, hasHeadings, isTerminal: process.stdout.isTTY };
  return {
    api: new Api(connection),
    connection,
    namespace,
    isNamespaceTyped: isTyped(command, "namespace"),
    style,
    isJson,
    printTable: (table) => print(asText(table, style)),
    printDone: (sentence, json, names) => {
      if (isJson) print(asJson(json));
      else print(format === "name" && names !== undefined ? names.join("\n") : sentence);
    },
  };
}
