import { Option, type Command } from "commander";
import { toTheSecond } from "../../base/lib/in-words.ts";
import type { Json } from "../../api/types.ts";
import { decodeText } from "../../base/text/decode-text.ts";
import { rollcall } from "../../base/lib/own-command.ts";
import type { Api } from "../requests/api.ts";
import { numberBetween } from "../arguments.ts";
import { bytesOfFile } from "../stores/contents.ts";
import { contextOf } from "../context.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import type { GlobalOptions } from "../global-options.ts";
import { note } from "../output/output.ts";
import { saveSecret } from "../access/saved-logins.ts";
import { signIn, type SignInOptions } from "../access/sign-in.ts";

interface Options extends SignInOptions {
  readonly jwtFile?: string;
  readonly printSecret?: true;
}

export function define(command: Command): void {
  command
    .addOption(
      new Option(
        "--jwt-file <file>",
        "logs in with this JWT, and needs no browser; - is standard input",
      ).conflicts(["issuer", "port", "browser"]),
    )
    .option("--as <token>", "the stored token whose grants you want, if several rules admit you")
    .option("--issuer <name>", "where to sign in, if the cluster has several issuers")
    .option("--no-browser", "only prints the address of the issuer's page")
    .addOption(
      new Option("--port <port>", "the port of this machine that the browser returns to")
        .argParser(numberBetween(1, 65_535))
        .default(0, "a free one"),
    )
    .option("--print-secret", "prints the login's secret for another program, and does not save it")
    .addHelpText("after", help)
    .action(async (options: Options) => {
      // A member refuses every request with a login that has ended.
      const { api, connection, printDone } = contextOf(command, { hasToken: false });
      // This finds a member that responds. A login is sent to one member only.
      await api.get("/v1/sign-in");
      const { jwtFile, printSecret } = options;
      const login =
        jwtFile === undefined ? await signIn(api, options) : await exchange(api, jwtFile, options.as);
      const { secret, ...described } = login;
      const others = login.tokens.filter((token) => token !== login.token);
      if (others.length > 0) note(`With --as, you can also log in as: ${others.join(", ")}.`);
      if (printSecret) return printDone(secret, login);
      saveSecret(connection.servers, secret);
      if (command.optsWithGlobals<GlobalOptions>().token !== undefined)
        note("warning: commands use this login only without --token and ROLLCALL_TOKEN.");
      const { person, token, expiresAt } = login;
      printDone(`${person.name} is logged in as ${token} until ${toTheSecond(expiresAt)}.`, described, [
        person.id,
      ]);
    });
}

async function exchange(api: Api, file: string, token: string | undefined): Promise<Json<"newLogin">> {
  // Some tools wrap long lines.
  const jwt = decodeText(await bytesOfFile(file, exitCodes.failed), { replaces: true }).replaceAll(/\s/g, "");
  if (jwt === "")
    throw new CommandFailure(
      exitCodes.failed,
      `${file === "-" ? "Standard input" : file} is empty. It must hold a JWT.`,
    );
  // Each repeat would make another login.
  return api.writeOnce("POST", "/v1/login", { jwt, token });
}

const help = `
Later commands with the same --server use the login.
  ${rollcall} login --server https://registry.example.com
  ${rollcall} login --jwt-file /var/run/secrets/rollcall/token`;
