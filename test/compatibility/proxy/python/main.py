"""Calls the service at ORDERS_URL with urllib or requests, and prints each response. It knows nothing of Rollcall."""

import os
import sys
import time
from urllib.request import urlopen

import requests

url, session = os.environ["ORDERS_URL"], requests.Session()


def with_urllib():
    with urlopen(url, b"order", timeout=3) as response:
        return response.read().decode()


def with_requests():
    response = session.post(url, b"order", timeout=3)
    response.raise_for_status()
    return response.text


call = {"urllib": with_urllib, "requests": with_requests}[sys.argv[1]]
while True:
    try:
        print("answer from", call(), flush=True)
    except OSError as error:
        print("failed:", error, flush=True)
    time.sleep(0.02)
