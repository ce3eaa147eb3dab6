"""Serves the requests of a backend that uses a tracker's own client.

lib/backend/python-client starts a bridge with the job's Python. Requests and replies are JSON lines on
descriptor 3, so that nothing a library prints can mix with them. The process ends when that socket closes.
"""

import importlib
import json
import os
import re
import signal
import sys
import threading
from collections.abc import Iterator
from typing import Any

Json = dict[str, Any]

CHANNEL = 3
SECRET_NAME = re.compile("TOKEN|SECRET|PASSWORD|ACCESS_KEY|API_KEY|CONNECTION_STRING")
SECRET_CHARS_MIN = 6
"""Shorter values are switches such as TOKENIZERS_PARALLELISM=false."""

secrets = {value for name, value in os.environ.items() if SECRET_NAME.search(name)}
"""What `redact` removes. A bridge adds the credentials that its client finds."""


class BridgeError(Exception):
    """A failure with one of the kinds that lib/backend/python-client/process.ts describes."""

    def __init__(self, kind: str, message: str, install: str = "") -> None:
        super().__init__(message)
        self.kind = kind
        self.install = install


def require(module: str, package: str) -> None:
    try:
        importlib.import_module(module)
    except Exception as error:
        raise BridgeError("missing", f"cannot import {module} ({error})", package) from error


def describe(error: BaseException) -> str:
    return f"{type(error).__name__}: {error}"


def redact(text: str) -> str:
    """Removes credentials, and the signatures of presigned URLs."""
    for secret in sorted(secrets.copy(), key=len, reverse=True):
        if len(secret) >= SECRET_CHARS_MIN:
            text = text.replace(secret, "(secret)")
    return re.sub(r"""\?[\w-]+=[^\s'"\\]*""", "", text)


class Server:
    def __init__(self, client: object) -> None:
        self._client = client
        self._replies = os.fdopen(CHANNEL, "wb", closefd=False)
        self._lock = threading.Lock()

    def answer(self, request: Json) -> None:
        try:
            reply = {"result": getattr(self._client, request["method"])(**request["arguments"])}
        except BridgeError as error:
            reply = self._failure(error.kind, str(error), error.install)
        except ImportError as error:
            reply = self._failure("missing", f"lacks a package ({error})")
        except Exception as error:
            reply = self._failure("failed", describe(error))
        with self._lock:
            self._replies.write(json.dumps({"id": request["id"], **reply}).encode() + b"\n")
            self._replies.flush()

    def serve(self, requests: Iterator[bytes]) -> None:
        try:
            for line in requests:
                threading.Thread(target=self.answer, args=(json.loads(line),), daemon=True).start()
        finally:
            # The parent is gone. Uploads and credential helpers, which are in this group, must not go on.
            os.killpg(0, signal.SIGKILL)

    def _failure(self, kind: str, message: str, install: str = "") -> Json:
        return {"error": {"kind": kind, "message": redact(message), "install": install}}


def serve(client: object) -> None:
    """Answers each request with the method of `client` that it names, until the socket closes."""
    if os.getpgrp() != os.getpid():
        os.setpgid(0, 0)
    os.set_inheritable(CHANNEL, False)
    os.set_blocking(CHANNEL, True)
    requests = os.fdopen(CHANNEL, "rb", closefd=False)
    first = requests.readline()
    if not first:
        sys.exit(0)
    server = Server(client)
    reader = threading.Thread(target=server.serve, args=(requests,))
    reader.start()
    # The first request imports the libraries, and some of them work only on the main thread.
    server.answer(json.loads(first))
    reader.join()
