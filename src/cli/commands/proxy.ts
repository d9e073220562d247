import type { Command } from "commander";
import { rollcall } from "../../base/lib/own-command.ts";
import type { Route } from "../../proxy/routes.ts";
import { contextOf } from "../context.ts";
import { addProxyFlags, collectRoute, type ProxyFlags } from "../proxy/options.ts";

interface Options extends ProxyFlags {
  readonly host: string;
}

export function define(command: Command): void {
  command
    .argument(
      "<service=port...>",
      "also with ,namespace=NAME ,version=VERSION or ,tag=TAG behind it",
      collectRoute,
    )
    .option(
      "--host <address>",
      "where the ports listen. Anyone who reaches them can call the services",
      "127.0.0.1",
    )
    .option("--zone <name>", "prefers the instances of this zone");
  addProxyFlags(command)
    .addHelpText("after", help)
    .action(async (routes: readonly Route[], options: Options) => {
      const { runProxy } = await import("../proxy/start-proxy.ts");
      await runProxy(contextOf(command), routes, options, options.host);
    });
}

const help = `
Each port takes HTTP/1.1, WebSocket and gRPC, and passes a call to an instance of its service, as the Node client would.
The command prints each service with its URL. Without a port, it takes a free one. After SIGTERM, running calls get 25 s.
  ${rollcall} proxy orders=9001 payments=9002
  ${rollcall} proxy orders=9001 orders=9003,version=v2`;
