import { readdirSync } from "node:fs";
import type { Command } from "commander";
import { options } from "../../base/config/options.ts";
import { hostOfUrl } from "../../base/lib/host-and-port.ts";
import { makeCertificates } from "../access/certificates.ts";
import type { GlobalOptions } from "../global-options.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";
import { asJson, note, print } from "../output/output.ts";

export function define(command: Command): void {
  command
    .argument("<folder>", "the folder for the files")
    .requiredOption("--members <list>", "the same list as for serve, such as n1=https://10.0.0.1:7501,...")
    .option("--names <names>", "more host names and addresses for all members, separated by commas", "")
    .addHelpText("after", help)
    .action((folder: string, { members, names }: { readonly members: string; readonly names: string }) => {
      makeCertificates(folder, membersIn(members, names));
      if (command.optsWithGlobals<GlobalOptions>().output === "json")
        print(asJson({ folder, files: readdirSync(folder).toSorted() }));
      note(`${folder} has the files. Keep ca.key away from the members.`);
    });
}

function membersIn(members: string, names: string): Parameters<typeof makeCertificates>[1] {
  const more = names.split(/[\s,]+/).filter((name) => name !== "");
  try {
    return options.members.parse(members).map(({ id, peerUrl }) => {
      const host = hostOfUrl(peerUrl);
      return { id, hosts: [host, ...more] };
    });
  } catch (error) {
    throw new CommandFailure(exitCodes.usage, `--members must be ${(error as Error).message}`);
  }
}

const help = `
Needs openssl. The certificates are valid for a year, and the certificate authority for ten.

  ca.crt, ca.key          the certificate authority
  ID.crt, ID.key          for each member, for both ports
  client.crt, client.key  the administrator's certificate, with all rights
  client.token            the administrator's token, with all rights
  tokens.json             what clients may do, for --auth-tokens-file

A second call makes new certificates, and keeps the certificate authority and the token. It needs ca.key.
A call that fails changes nothing. Git ignores a folder that the command has created.`;
