import { expect, test } from "vitest";
import { isFromBrowser } from "../../../src/base/net/from-browser.ts";

test.for([
  [
    "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) HeadlessChrome/156.0.8078.159",
    true,
  ],
  ["Mozilla/5.0 (Windows NT 10.0; Microsoft Windows 10.0.22631; en-US) PowerShell/7.5.0", false],
] as const)("without a language, %s is a browser: %s", ([agent, isBrowser]) => {
  expect(isFromBrowser({ "user-agent": agent })).toBe(isBrowser);
});
