/** Reads the members' addresses, as `ROLLCALL_SERVER`, `--server` and the client's option `servers` give them. */

/** `HOST:PORT` means `http://HOST:PORT`. Throws a TypeError for an entry that is no URL, and if there is none. */
export function serverUrls(given: string | readonly string[]): readonly string[] {
  const entries = (typeof given === "string" ? given.split(",") : given).map((entry) => entry.trim());
  const urls = entries.filter(Boolean).map((entry) => (entry.includes("://") ? entry : `http://${entry}`));
  const wrong = urls.find((url) => !/^https?:\/\/[^/]/.test(url) || !URL.canParse(url));
  if (wrong !== undefined) throw new TypeError(`${wrong} is not a URL such as http://HOST:7401.`);
  if (urls.length === 0)
    throw new TypeError("The list of servers is empty. Give the members' URLs, such as http://HOST:7401.");
  return [...new Set(urls)];
}
