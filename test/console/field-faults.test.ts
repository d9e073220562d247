import { expect, test } from "vitest";
import { faultInWords } from "../../src/console/field-faults.ts";

test.for([
  ["/content", 'must not be empty; got ""', "The content must not be empty."],
  ["/valueBase64", 'must be Base64; got "A!"', 'The value must be Base64. You entered "A!".'],
  ["dataId", "is missing", "The data id is missing."],
  [
    "/trafficSplit",
    "must have percentages that are at most 100 together; got an object",
    "The split must have percentages that are at most 100 together.",
  ],
  [
    "/grants/write/0",
    'must be services or keys; got "key:a"',
    'In the grants, an entry under "write" must be services or keys. You entered "key:a".',
  ],
] as const)("the fault at %s becomes a sentence without a path", ([pointer, detail, sentence]) => {
  expect(faultInWords({ pointer, detail })).toBe(sentence);
});
