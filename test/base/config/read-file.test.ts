import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import {
  readConfigFile,
  readJoinToken,
  peerSecretsIn,
  readPeerSecrets,
  readTokensFile,
} from "../../../src/base/config/read-file.ts";
import { readFirstLine, readPem } from "../../../src/base/config/text-file.ts";

const folder = mkdtempSync(join(tmpdir(), "rollcall-config-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test("a config file that is missing or a folder is reported in one sentence", () => {
  const missing = join(folder, "missing.json");
  expect(() => readConfigFile(missing)).toThrow(
    `The config file ${missing} cannot be read: there is no such file.`,
  );
  expect(() => readConfigFile(folder)).toThrow(`The config file ${folder} cannot be read: it is a folder.`);
});

test("a secret is the first line of its file, and a short one is refused without showing it", () => {
  const file = join(folder, "secret");
  writeFileSync(file, "0123456789abcdef \nanother line\n");
  expect(readPeerSecrets(file).current).toBe("0123456789abcdef");
  const utf16 = Buffer.from("\ufeff0123456789abcdef\n", "utf16le");
  writeFileSync(file, utf16);
  expect(readPeerSecrets(file).current, "as in the first release").toBe(
    utf16.toString().split("\n")[0]?.trim(),
  );
  writeFileSync(file, "hunter2");
  expect(() => readPeerSecrets(file)).toThrow(/at least 16 characters/);
  expect(() => readPeerSecrets(file)).not.toThrow(/hunter2/);
});

function fileWith(content: string | Buffer): string {
  const file = join(folder, "file");
  writeFileSync(file, content);
  return file;
}

test("a token or a password is read as Windows saves it, or the cause is named", () => {
  const utf16 = Buffer.from("\ufeff0123456789abcdef\r\na note\r\n", "utf16le");
  expect(readJoinToken(fileWith(utf16))).toBe("0123456789abcdef");
  expect(readFirstLine("F", fileWith("\n größe \n"))).toBe("größe");
  expect(() => readFirstLine("F", fileWith(Buffer.from("\ngröße", "latin1")))).toThrow(
    "F cannot be read: a character in line 2 is not UTF-8, so save the file as UTF-8.",
  );
  const utf32 = Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]);
  expect(() => readFirstLine("F", fileWith(utf32))).toThrow("it has zero bytes");
});

test("a certificate is read in UTF-16, and one in DER is refused as such", () => {
  const utf16 = Buffer.from("\ufeff-----BEGIN CERTIFICATE-----\r\n", "utf16le");
  expect(readPem("F", fileWith(utf16))).toBe("-----BEGIN CERTIFICATE-----\n");
  expect(() => readPem("F", fileWith(Buffer.from([0x30, 0x82, 1, 0xaa])))).toThrow("it is not PEM");
});

test.each([
  [{ read: ["keys", "Services"] }, 'token 1 in line 1: the grant "Services" under "read" must be services,'],
  [{ write: ["keys "] }, 'the grant "keys " under "write" must be'],
  [{ Read: ["keys"] }, '"Read" in grants is not a right; there are read,'],
  [{ read: "keys" }, '"read" is not a list'],
  [["keys"], "grants must be lists by right"],
])("in the token file, the mistake in the grants %j is named", (grants, says) => {
  const file = fileWith(JSON.stringify({ tokens: [{ name: "a", sha256: "0".repeat(64), grants }] }));
  expect(() => readTokensFile(file)).toThrow(says);
});

test("only a labelled line of the peer secret file is a further secret", () => {
  const [a, b] = ["a".repeat(16), "b".repeat(16)];
  expect(peerSecretsIn(`${a}\n# the secret of all members\n${b}\n`, "f")).toEqual({
    current: a,
    next: null,
    previous: null,
  });
  expect(peerSecretsIn(`${a}\r\nnext=${b}\r\n`, "f")).toEqual({ current: a, next: b, previous: null });
  expect(peerSecretsIn(`${b}\nprevious=${a}`, "f")).toEqual({ current: b, next: null, previous: a });
  expect(() => peerSecretsIn(`${a}\nnext=`, "f")).toThrow(
    "The secret after next= in the peer secret file f must have",
  );
});
