/** What scripts do with the admin API of Nacos 3. The same expectations hold for Rollcall and for a real Nacos. */

import { hash } from "node:crypto";
import { expect } from "vitest";
import type { Fields } from "../../../support/clients/nacos-client.ts";
import { pollFor } from "../../../support/time/running-time.ts";

type Parameters = Record<string, string>;

/** `namespaceId` must be new at the server. */
export function adminAt(server: string, namespaceId: string) {
  const send = (method: string, path: string, parameters: Parameters = {}, more: RequestInit = {}) => {
    const query = new URLSearchParams({ namespaceId, ...parameters }).toString();
    return fetch(`http://${server}/nacos/v3/admin/${path}?${query}`, { method, ...more });
  };
  const data = async (...request: [string, string, Parameters?, RequestInit?]): Promise<Fields> => {
    const body = (await (await send(...request)).json()) as Fields;
    expect(body).toEqual({ code: 0, message: "success", data: expect.anything() });
    return body["data"];
  };
  const failure = async (...request: [string, string, Parameters?, RequestInit?]) => {
    const response = await send(...request);
    return [response.status, ((await response.json()) as Fields)["code"]];
  };
  return { namespaceId, send, data, failure };
}

const name = { groupName: "G", dataId: "cart.yaml" };

export const adminScripts: Record<string, (admin: ReturnType<typeof adminAt>) => Promise<void>> = {
  async "a script creates, renames and deletes a namespace"({ namespaceId, data, failure }) {
    expect(await data("GET", "core/namespace/check")).toBe(0);
    expect(await data("POST", "core/namespace", { namespaceName: "one" })).toBe(true);
    expect(await failure("POST", "core/namespace", { namespaceName: "one" })).toEqual([400, 22_002]);
    expect(await data("GET", "core/namespace/check")).toBe(1);
    await data("PUT", "core/namespace", { namespaceName: "商店", namespaceDesc: "d" });
    const shown = { namespace: namespaceId, namespaceShowName: "商店", namespaceDesc: "d", configCount: 0 };
    expect(await data("GET", "core/namespace")).toMatchObject(shown);
    const list = await data("GET", "core/namespace/list");
    expect(list[0]).toMatchObject({ namespace: "public", type: 0 });
    expect(list).toContainEqual(expect.objectContaining(shown));
    expect(await data("DELETE", "core/namespace")).toBe(true);
    expect(await data("GET", "core/namespace/check")).toBe(0);
  },

  async "a script publishes, finds and deletes a configuration"({ namespaceId, data, failure }) {
    const fields = { ...name, content: "one", type: "yaml", appName: "cart", desc: "d", configTags: "t" };
    const md5 = hash("md5", "one");
    expect(await data("POST", "cs/config", fields)).toBe(true);
    await data("POST", "cs/config", { ...name, dataId: "other", content: "x" });
    expect(await data("GET", "cs/config", name)).toMatchObject({ ...fields, namespaceId, md5 });
    for (const filter of [
      { dataId: "cart*" },
      { type: "yaml" },
      { configTags: "t" },
      { configDetail: "*ne" },
    ]) {
      const page = await data("GET", "cs/config/list", { search: "blur", ...filter });
      expect(page).toMatchObject({ totalCount: 1, pageNumber: 1, pagesAvailable: 1, pageItems: [name] });
      expect(page["pageItems"][0]).not.toHaveProperty("content");
    }
    const replace = ["POST", "cs/config", { ...name, content: "two" }, { headers: { casMd5: md5 } }] as const;
    expect(await data(...replace)).toBe(true);
    expect(await failure(...replace)).toEqual([500, 20_005]);
    expect(await failure("DELETE", "cs/config", { dataId: name.dataId })).toEqual([400, 10_000]);
    expect(await data("DELETE", "cs/config", name)).toBe(true);
    expect(await failure("GET", "cs/config", name)).toEqual([404, 20_004]);
  },

  async "a script finds the earlier content in the history"({ namespaceId, data }) {
    for (const content of ["one", "two"]) await data("POST", "cs/config", { ...name, content });
    const { pageItems } = await data("GET", "cs/history/list", name);
    expect(pageItems.map(({ opType }: Fields) => opType.trim())).toEqual(["U", "I"]);
    const row = { ...name, namespaceId, content: "one", modifyTime: expect.any(Number) };
    expect(await data("GET", "cs/history", { ...name, nid: pageItems[0].id })).toMatchObject(row);
    const { id } = await data("GET", "cs/config", name);
    expect(await data("GET", "cs/history/previous", { ...name, id })).toMatchObject(row);
    expect(await data("GET", "cs/history/configs")).toMatchObject([name]);
  },

  async "a script exports a namespace, and imports it into another"({ namespaceId, send, data }) {
    const fields = { ...name, content: "one", type: "json", desc: "d" };
    const other = { namespaceId: `${namespaceId}-copy` };
    await data("POST", "cs/config", fields);
    await data("POST", "core/namespace", { ...other, namespaceName: "copy" });
    const body = new FormData();
    body.set("file", await (await send("GET", "cs/config/export", { ids: "" })).blob());
    expect(await data("POST", "cs/config/import", other, { body })).toEqual({ succCount: 1, skipCount: 0 });
    expect(await data("GET", "cs/config", { ...name, ...other })).toMatchObject(fields);
  },

  async "a script disables an instance, and still finds it"({ namespaceId, data, failure }) {
    const service = { groupName: "G", serviceName: "cart" };
    const instance = { ...service, ip: "127.0.0.1", port: "1" };
    const soon = (path: string, parameters: Parameters) =>
      pollFor(10_000, () => data("GET", path, parameters));
    expect(await failure("GET", "ns/service", service)).toEqual([400, 21_008]);
    expect(await data("POST", "ns/service", { ...service, ephemeral: "true", metadata: "a=b" })).toBe("ok");
    await soon("ns/service", service).toMatchObject({ ...service, namespaceId, metadata: { a: "b" } });
    await soon("ns/service/list", { ignoreEmptyService: "true" }).toMatchObject({ totalCount: 0 });
    expect(await data("POST", "ns/instance", instance)).toBe("ok");
    await soon("ns/instance", instance).toMatchObject({ serviceName: "G@@cart", enabled: true });
    expect(await data("PUT", "ns/instance/partial", { ...instance, enabled: "false" })).toBe("ok");
    const hosts = [{ port: 1, enabled: false, ephemeral: true }];
    await soon("ns/instance/list", service).toMatchObject(hosts);
    await soon("ns/service/list", {}).toMatchObject({ pageItems: [{ name: "cart", ipCount: 1 }] });
    await soon("ns/service/list", { withInstances: "true" }).toMatchObject({
      pageItems: [{ ...service, clusterMap: { DEFAULT: { hosts } } }],
    });
    expect(await failure("DELETE", "ns/service", service)).toEqual([400, 21_009]);
    expect(await data("DELETE", "ns/instance", instance)).toBe("ok");
    await soon("ns/service/list", {}).toMatchObject({ pageItems: [{ ipCount: 0 }] });
  },
};
