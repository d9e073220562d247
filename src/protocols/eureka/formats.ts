/** Lists of instances in JSON and in XML, written in steps. */

import { jsonItems, withCommas, within, type LongText } from "../../base/lib/long-text.ts";
import { writeXml } from "./xml.ts";

export interface Format {
  readonly mediaType: string;
  /** A whole response with one value. */
  document(name: string, content: LongText): LongText;
  /** The content of `applications`. */
  applications(version: number, hashcode: string, applications: Iterable<LongText>): LongText;
  /** The content of `application`. Each text is from `instances`. */
  application(name: string, instances: Iterable<LongText>): LongText;
  instances(instances: Iterable<object>): LongText;
  /** A whole response with one instance. */
  instance(instance: object): string;
}

export const jsonFormat: Format = {
  mediaType: "application/json",
  document: (name, content) => within(`{"${name}":`, content, "}"),
  applications: (version, hashcode, applications) =>
    within(
      `{"versions__delta":"${version}","apps__hashcode":"${hashcode}","application":[`,
      withCommas(applications),
      "]}",
    ),
  application: (name, instances) =>
    within(`{"name":${JSON.stringify(name)},"instance":[`, withCommas(instances), "]}"),
  instances: jsonItems,
  instance: (instance) => JSON.stringify({ instance }),
};

export const xmlFormat: Format = {
  mediaType: "application/xml",
  document: (name, content) => within(`<${name}>`, content, `</${name}>`),
  *applications(version, hashcode, applications) {
    yield writeXml("versions__delta", version) + writeXml("apps__hashcode", hashcode);
    for (const application of applications) yield* xmlFormat.document("application", application);
  },
  *application(name, instances) {
    yield writeXml("name", name);
    for (const text of instances) yield* text;
  },
  instances: (instances) => Iterator.from(instances).map((instance) => xmlFormat.instance(instance)),
  instance: (instance) => writeXml("instance", instance),
};
