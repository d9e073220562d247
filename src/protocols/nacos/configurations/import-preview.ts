/** Compares the configurations of a ZIP with the published ones, so that a user sees what an import would replace. */

import type {
  ConfigurationName,
  DifferentConfiguration,
  ImportPreview,
} from "../../../api/configurations.ts";
import type { Steps } from "../../../base/lib/steps.ts";
import type { Caller } from "../../../serving/contract.ts";
import type { readArchive } from "./archive.ts";
import { configurationResource, findConfiguration, isPublished } from "./configurations.ts";

/** Beyond this, configurations that differ are only named. */
const contentCharsMax = 1024 * 1024;

/** The token must be allowed to read each of them. */
export function* previewImport(
  caller: Caller,
  { configurations, unrecognized }: Awaited<ReturnType<typeof readArchive>>,
): Steps<ImportPreview> {
  // Taken first, so that a change during the comparison counts as a later one.
  const { revision } = caller.view;
  const [missing, equal]: [ConfigurationName[], ConfigurationName[]] = [[], []];
  const different: DifferentConfiguration[] = [];
  let charsLeft = contentCharsMax;
  for (const { name, publication } of configurations) {
    caller.must("read", configurationResource(name));
    const present = findConfiguration(caller.view, name);
    const listed = { group: name.group, dataId: name.dataId };
    if (present === null) missing.push(listed);
    else if (isPublished(present, publication)) equal.push(listed);
    else {
      const contents = { present: present.content, given: publication.content };
      charsLeft -= contents.present.length + contents.given.length;
      different.push({ ...listed, ...(charsLeft >= 0 && { contents }) });
    }
    yield;
  }
  return { revision, missing, equal, different, unrecognized };
}
