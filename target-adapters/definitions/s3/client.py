"""Serves all clients of an S3 endpoint, through boto3. The protocol is in docs/reference/definitions.md."""

import json
import os
import sys
import threading
import zlib
from base64 import b64encode
from functools import cache
from typing import Any

import boto3
from botocore import exceptions
from botocore.config import Config

# The nodes as the user named them, if Partita did not start them.
ATTACHED = dict(node.split("=", 1) for node in os.environ.get("PARTITA_ATTACHED", "").split(",") if node)
if not ATTACHED:
    # The user's account has nothing to do with our own server.
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]
    os.environ.update(AWS_ACCESS_KEY_ID="partita", AWS_SECRET_ACCESS_KEY="partita", AWS_CONFIG_FILE=os.devnull)
# Without credentials, boto3 would take the role of the cloud machine, container or pod that it runs in.
if os.environ.get("AWS_EC2_METADATA_DISABLED", "").lower() != "false":
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    for name in ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_WEB_IDENTITY_TOKEN_FILE"):
        os.environ.pop(name, None)
BUCKET = os.environ.get("PARTITA_S3_BUCKET", "") if ATTACHED else "partita"

lock = threading.Lock()


@cache
def client(address: str) -> Any:
    is_secure = address.endswith(":443") or bool(ATTACHED and os.environ.get("PARTITA_S3_TLS", "") not in ("", "0"))
    config = Config(
        # A write that is sent again could be refused because of itself.
        retries={"total_max_attempts": 1},
        # Partita ends an operation when its time is over. These only free the thread.
        connect_timeout=2,
        read_timeout=30,
        max_pool_connections=100,
        # A body that does not fit its checksum is for the model to judge, and must not become a failed read.
        response_checksum_validation="when_required",
        s3={"addressing_style": "path"},
        proxies=None if ATTACHED else {},
    )
    session = boto3.Session()
    endpoint = f"{'https' if is_secure else 'http'}://{address}"
    return session.client("s3", endpoint_url=endpoint, region_name=session.region_name or "us-east-1", config=config)


def etag(answer: dict[str, Any]) -> str:
    """botocore accepts an answer that ends in the middle of its headers."""
    text: str = answer["ETag"]
    if not text or text.count('"') == 1:
        raise ConnectionError("the answer ends within its ETag")
    return text.strip('"')


def listed(s3: Any, key: str) -> dict[str, str] | None:
    for page in s3.get_paginator("list_objects_v2").paginate(Bucket=BUCKET, Prefix=key[: key.rindex("/") + 1]):
        for entry in page.get("Contents", []):
            if entry["Key"] == key:
                return {"etag": entry["ETag"].strip('"')}
        # botocore takes an answer without a body for an empty page.
        if not page.keys() & {"Name", "IsTruncated", "KeyCount", "Contents"}:
            raise ConnectionError("the answer has no listing")
        if page.get("IsTruncated") and not page.get("NextContinuationToken"):
            raise ConnectionError("the listing is truncated, and does not say where it goes on")
    return None


def perform(s3: Any, f: str, key: str, value: Any) -> Any:
    this = {"Bucket": BUCKET, "Key": key}
    if f == "get":
        answer = s3.get_object(**this)
        text = answer["Body"].read().decode(errors="replace")
        if not text and not answer["ResponseMetadata"]["HTTPHeaders"].keys() & {"content-length", "transfer-encoding"}:
            raise ConnectionError("the answer ends within its headers")
        return {"value": int(text) if text.isdecimal() else text, "etag": etag(answer)}
    if f == "list":
        # S3 promises no snapshot across keys, so a listing counts as a read of this one.
        return listed(s3, key)
    if f == "delete":
        s3.delete_object(**this)
        return None
    condition = {"IfMatch": f'"{value["etag"]}"'} if f == "put-if-match" else {"IfNoneMatch": "*"} if f == "put-if-absent" else {}
    body = str(value["value"]).encode()
    if s3.meta.config.request_checksum_calculation == "when_supported":
        # Over TLS, boto3 would send its own behind the body, as `aws-chunked`, which some stores refuse.
        this["ChecksumCRC32"] = b64encode(zlib.crc32(body).to_bytes(4, "big")).decode()
    return etag(s3.put_object(**this, Body=body, **condition))


def outcome(request: dict[str, Any]) -> dict[str, Any]:
    f = request["f"]
    if not BUCKET:
        return {"type": "fail", "error": "name the bucket to test in PARTITA_S3_BUCKET"}
    with lock:
        s3 = client(ATTACHED.get(request["node"], request["address"]))
    try:
        if f == "create-bucket":
            if not s3.list_buckets()["Buckets"]:
                s3.create_bucket(Bucket=BUCKET)
            # A new SeaweedFS lets its first write through, and holds the next ones for 15 s while it makes volumes.
            for _ in range(10):
                s3.put_object(Bucket=BUCKET, Key="ready", Body=b"1")
        elif f == "try-bucket":
            s3.head_bucket(Bucket=BUCKET)
        elif f != "open":
            return {"type": "ok", "value": perform(s3, f, request["key"], request["value"]), "node": request["node"]}
        return {"type": "ok"}
    except exceptions.ClientError as error:
        code, status = error.response["Error"].get("Code"), error.response["ResponseMetadata"]["HTTPStatusCode"]
        if (f, code) == ("get", "NoSuchKey"):
            return {"type": "ok"}
        if f.startswith("put-if") and (status == 412 or (f, code) == ("put-if-match", "NoSuchKey")):
            return {"type": "ok", "value": "refused"}
        # A conflict with a concurrent write says nothing about the condition.
        is_certain = code == "ConditionalRequestConflict" or status in (401, 403)
        return {"type": "fail" if is_certain or f in ("get", "list") else "info", "error": str(error)}
    except (exceptions.EndpointConnectionError, exceptions.ConnectTimeoutError) as error:
        return {"type": "fail", "error": str(error)}
    except exceptions.NoCredentialsError:
        advice = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_EC2_METADATA_DISABLED=false for this machine's role"
        return {"type": "fail", "error": f"there are no credentials: {advice}"}


def answer(request: dict[str, Any]) -> None:
    try:
        members = outcome(request)
    except Exception as error:  # noqa: BLE001 - whatever it was, the request may have been sent
        members = {"type": "fail" if request["f"] in ("get", "list") else "info", "error": repr(error)}
    with lock:
        print(json.dumps({"id": request["id"], **members}), flush=True)


for line in sys.stdin:
    asked = json.loads(line)
    if asked["f"] != "close":
        threading.Thread(target=answer, args=(asked,), daemon=True).start()
