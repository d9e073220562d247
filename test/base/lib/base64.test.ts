import { describe, expect, it } from "vitest";
import { readBase64 } from "../../../src/base/lib/base64.ts";

describe("the reader of Base64", () => {
  it.each([
    ["", ""],
    ["YQ==", "61"],
    ["YR==", "61"],
    ["+/8=", "fbff"],
    ["YWJj\r\nZA=\n=\n", "61626364"],
  ])("reads %j as Go's decoder does", (text, hex) => {
    expect(readBase64(text)?.toString("hex")).toBe(hex);
    expect(readBase64(text, "loose")?.toString("hex")).toBe(hex);
  });

  it.each([
    "db.example.com:5432",
    '{"a":1}',
    "some word",
    "YWJj\t",
    "Y",
    "YQ=",
    "YQ==YQ==",
    "====",
    "+_8=",
    "ÄÄÄÄ",
  ])("refuses %j", (text) => {
    expect(readBase64(text)).toBeNull();
    expect(readBase64(text, "loose")).toBeNull();
  });

  it.each(["-_8=", "-_8", "+/8"])("takes %j only in the loose form", (text) => {
    expect(readBase64(text)).toBeNull();
    expect(readBase64(text, "loose")?.toString("hex")).toBe("fbff");
  });
});
