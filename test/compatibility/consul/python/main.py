"""A provider and a consumer on py-consul. The provider registers its check apart from its service."""

import os
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from urllib.request import urlopen

from consul import Check, Consul, ConsulException
from requests import RequestException


def provide(name, registry):
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(name.encode())

        def log_message(self, *_):
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    Thread(target=server.serve_forever, daemon=True).start()
    check = f"{name}-beats"
    is_registered = False
    while True:
        try:
            if not is_registered:
                registry.agent.service.register("echo", service_id=name, address="127.0.0.1", port=server.server_port)
                registry.agent.check.register("beats", check=Check.ttl("5s"), check_id=check, service_id=name)
            is_registered = registry.agent.check.ttl_pass(check)
        except (ConsulException, RequestException) as error:
            print(repr(error), flush=True)
            is_registered = False
        time.sleep(1)


def consume(registry):
    index = None
    while True:
        try:
            index, listed = registry.health.service("echo", index=index, wait="200ms", passing=True)
        except (ConsulException, RequestException) as error:
            print(repr(error), flush=True)
            index, listed = None, []
        answers = set()
        for service in (entry["Service"] for entry in listed):
            try:
                url = f"http://{service['Address']}:{service['Port']}"
                answers.add(urlopen(url, timeout=1).read().decode())
            except OSError:
                pass
        print(f"{len(listed)} listed, answers from {' '.join(sorted(answers))}", flush=True)


host, port = sys.argv[-1].split(":")
client = Consul(host=host, port=int(port), token=os.environ["TOKEN"])
if sys.argv[1] == "provide":
    provide(sys.argv[2], client)
else:
    consume(client)
