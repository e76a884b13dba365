"""Gives the S3 client in the first argument odd answers from a server on loopback, and checks what it records."""

import json
import os
import subprocess
import sys
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

OK = "HTTP/1.1 200 OK\r\nConnection: close\r\n"
KEYS = {"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b"}


def whole(body: str, headers: str = "") -> str:
    return f"{OK}{headers}Content-Length: {len(body)}\r\n\r\n{body}"


def listing(members: str) -> str:
    return whole(f"<ListBucketResult><Name>bucket</Name>{members}</ListBucketResult>")


ROLE = {"AccessKeyId": "role", "SecretAccessKey": "b", "Token": "c", "Expiration": "2999-01-01T00:00:00Z"}
# By a word in the request's first line.
ANSWERS = {
    "damaged": whole("1", 'ETag: "new"\r\nx-amz-checksum-crc32: AAAAAA==\r\n'),
    "emptied": whole("", 'ETag: "e"\r\n'),
    "headless": OK + 'ETag: "e"\r\n',
    "half-tag": OK + 'ETag: "e',
    "bodiless": whole(""),
    "absent": listing("<IsTruncated>false</IsTruncated>"),
    "truncated": listing("<IsTruncated>true</IsTruncated>"),
    "present": listing('<Contents><Key>present/k</Key><ETag>"e"</ETag></Contents>'),
    "written": whole("", 'ETag: "e"\r\n'),
    "role": whole(json.dumps(ROLE)),
}
requests: list[str] = []


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        requests.append(f"{self.requestline}\n{self.headers}".lower())
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.wfile.write(next((text for word, text in ANSWERS.items() if word in self.path), whole("")).encode())
        self.close_connection = True

    do_PUT = do_POST = do_GET


server = HTTPServer(("127.0.0.1", 0), Handler)
threading.Thread(target=server.serve_forever, daemon=True).start()
ADDRESS = f"127.0.0.1:{server.server_port}"


def outcomes(variables: dict[str, str], *operations: tuple[str, str]) -> list[tuple[str, Any]]:
    requests.clear()
    # Whatever the client asks for credentials, it reaches only our server.
    ours = {name: f"http://{ADDRESS}" for name in ("AWS_ENDPOINT_URL", "AWS_EC2_METADATA_SERVICE_ENDPOINT")}
    files = {name: os.devnull for name in ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "BOTO_CONFIG")}
    environment = {"PARTITA_ATTACHED": f"n1={ADDRESS}", "PARTITA_S3_BUCKET": "bucket", **ours, **files, **variables}
    found = []
    with subprocess.Popen([sys.executable, sys.argv[1]], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment) as client:
        assert client.stdin and client.stdout
        for f, word in operations:
            request = {"id": 1, "node": "n1", "address": ADDRESS, "f": f, "key": f"{word}/k", "value": {"value": 1}}
            print(json.dumps(request), file=client.stdin, flush=True)
            answer = json.loads(client.stdout.readline())
            found.append((answer["type"], answer.get("value")))
    return found


EXPECTED = {
    ("get", "damaged"): ("ok", {"value": 1, "etag": "new"}),
    ("get", "emptied"): ("ok", {"value": "", "etag": "e"}),
    ("get", "headless"): ("fail", None),
    ("list", "bodiless"): ("fail", None),
    ("list", "headless"): ("fail", None),
    ("list", "truncated"): ("fail", None),
    ("list", "absent"): ("ok", None),
    ("list", "present"): ("ok", {"etag": "e"}),
    ("put", "half-tag"): ("info", None),
    ("put", "written"): ("ok", "e"),
}
recorded = dict(zip(EXPECTED, outcomes(KEYS, *EXPECTED)))
assert recorded == EXPECTED, {case: outcome for case, outcome in recorded.items() if outcome != EXPECTED[case]}
assert "x-amz-checksum-crc32: g9zvtw==" in requests[-1], requests[-1]

WRITE = ("put", "written")
outcomes({**KEYS, "AWS_REQUEST_CHECKSUM_CALCULATION": "when_required"}, WRITE)
assert "checksum" not in requests[0], requests

with tempfile.NamedTemporaryFile() as token:
    container = {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"http://{ADDRESS}/role"}
    pod = {"AWS_WEB_IDENTITY_TOKEN_FILE": token.name, "AWS_ROLE_ARN": "arn:aws:iam::000000000000:role/test"}
    token.write(b"a token")
    token.flush()
    assert outcomes({**container, **pod, "AWS_EC2_METADATA_DISABLED": "1"}, WRITE) == [("fail", None)] and not requests, requests
    assert outcomes({**container, "AWS_EC2_METADATA_DISABLED": "false"}, WRITE) == [("ok", "e")]
    assert "credential=role/" in requests[-1], requests
