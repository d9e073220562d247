"""A provider and a consumer on Nacos' client for Python."""

import asyncio
import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from tempfile import mkdtemp
from threading import Thread
from urllib.request import urlopen

from v2.nacos import ClientConfigBuilder, ListInstanceParam, NacosNamingService, RegisterInstanceParam


async def provide(name, registry):
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(name.encode())

        def log_message(self, *_):
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    Thread(target=server.serve_forever, daemon=True).start()
    instance = RegisterInstanceParam(
        service_name="echo",
        ip="127.0.0.1",
        port=server.server_port,
        weight=1,
        enabled=True,
        healthy=True,
        ephemeral=True,
    )
    await registry.register_instance(instance)
    await asyncio.Event().wait()


def call(instance):
    try:
        return urlopen(f"http://{instance.ip}:{instance.port}", timeout=1).read().decode()
    except OSError:
        return None


async def consume(registry):
    while True:
        listed = await registry.list_instances(ListInstanceParam(service_name="echo", healthy_only=True))
        answers = await asyncio.gather(*(asyncio.to_thread(call, instance) for instance in listed))
        print(f"{len(listed)} listed, answers from {' '.join(sorted(filter(None, answers)))}", flush=True)
        await asyncio.sleep(0.2)


async def main():
    folder = mkdtemp()
    login = ClientConfigBuilder().username("any").password(os.environ["TOKEN"])
    options = login.server_address(sys.argv[-1]).cache_dir(folder).log_dir(folder).build()
    # Otherwise the last provider never leaves.
    options.set_update_cache_when_empty(True)
    registry = await NacosNamingService.create_naming_service(options)
    await (provide(sys.argv[2], registry) if sys.argv[1] == "provide" else consume(registry))


asyncio.run(main())
