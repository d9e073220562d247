"""Providers and a consumer that find each other with kazoo (https://kazoo.readthedocs.io)."""

import json
import os
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from urllib.request import urlopen

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import KazooException

SERVICE = "/services/compatibility"


def connect(registry):
    timeout = int(os.environ.get("SESSION_MS", "3000")) / 1000
    token, authority = os.environ.get("TOKEN"), os.environ.get("CA_FILE")
    login = [("digest", f"any:{token}")] if token else []
    client = KazooClient(hosts=registry, timeout=timeout, auth_data=login, use_ssl=bool(authority), ca=authority)
    client.start()
    return client


def provide(name, client):
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(name.encode())

        def log_message(self, *_):
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    Thread(target=server.serve_forever, daemon=True).start()
    address = f"127.0.0.1:{server.server_port}"
    path = f"{SERVICE}/{address}"
    # In Curator's format, so that the node is also an instance.
    instance = {"name": "compatibility", "id": address, "address": "127.0.0.1", "port": server.server_port}
    while True:
        try:
            client.ensure_path(SERVICE)
            if client.exists(path) is None:
                client.create(path, json.dumps(instance).encode(), ephemeral=True)
        except KazooException as error:
            print(repr(error), flush=True)
        time.sleep(0.5)


def consume(client):
    instances = []

    client.ensure_path(SERVICE)

    @client.ChildrenWatch(SERVICE)
    def changed(children):
        instances[:] = children

    while True:
        answers = set()
        for instance in list(instances):
            try:
                answers.add(urlopen(f"http://{instance}", timeout=1).read().decode())
            except OSError:
                pass
        print(f"{len(instances)} listed, answers from {' '.join(sorted(answers))}", flush=True)
        time.sleep(0.2)


def lead(name, client):
    """Waits until it is elected, and then works under a lock."""

    def work():
        with client.Lock("/lock", name):
            print(name, "leads", flush=True)
            while client.state == KazooState.CONNECTED:
                time.sleep(0.1)

    client.Election("/election", name).run(work)


client = connect(sys.argv[-1])
if sys.argv[1] == "provide":
    provide(sys.argv[2], client)
elif sys.argv[1] == "lead":
    lead(sys.argv[2], client)
else:
    consume(client)
