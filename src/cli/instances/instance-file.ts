/** Reads the file of `register --file`: one instance, or a list of them. The server checks their fields. */

import { parseJsonFile } from "../../base/config/json-file.ts";
import { decodeText } from "../../base/text/decode-text.ts";
import { bytesOfFile } from "../stores/contents.ts";
import { CommandFailure, exitCodes } from "../exit-codes.ts";

type Fields = Readonly<Record<string, unknown>>;

/** Throws a CommandFailure, also if it is not certain what the file means. */
export async function readInstances(file: string): Promise<readonly Fields[]> {
  const bytes = await bytesOfFile(file, exitCodes.failed);
  try {
    return instancesIn(decodeText(bytes), file);
  } catch (error) {
    throw new CommandFailure(exitCodes.failed, `${file} cannot be read: ${(error as Error).message}.`);
  }
}

/** A block such as `service {` or `services = [`, which no line of JSON begins with. */
const consulHcl = /^[ \t]*(?:service|check)s?[ \t]*(?:=[ \t]*)?[[{]/m;

function instancesIn(text: string, file: string): readonly Fields[] {
  const ofConsul = `it is a definition for Consul. Register it with: consul services register -http-addr=ADDRESS ${file}, where ADDRESS is a member's --consul-listen`;
  if (consulHcl.test(text)) throw new Error(ofConsul);
  const { value, lineOf, doubts } = parseJsonFile(text);
  const instances = [value].flat();
  if (instances.some((one) => isObject(one) && isOfConsul(one))) throw new Error(ofConsul);
  if (doubts.length > 0) throw new Error(doubts.join("; "));
  if (instances.every(isObject)) return instances;
  const line = Array.isArray(value) ? lineOf(instances.findIndex((one) => !isObject(one))) : lineOf();
  throw new Error(`in line ${line}: an instance must be an object, such as {"service": "web", ...}`);
}

/** Our `service` is a name. Consul's is the definition, and Consul ignores the case of field names. */
function isOfConsul(fields: Fields): boolean {
  return Object.entries(fields).some(([name, value]) => /^services?$/i.test(name) && isNested(value));
}

function isNested(value: unknown): boolean {
  return [value].flat().some(isObject);
}

function isObject(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
