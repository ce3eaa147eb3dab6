"""Runs in a bucket, and bucket mounts. lib/base/bucket-dir.ts and bucket-mounts.ts do the same."""

import os
import re

from .process import proc_file

FILE_NAME_BYTES_MAX = 255
DRIVERS = r"(?:fuse\.)?(rclone|s3fs|gcsfuse|mountpoint-s3|goofys|geesefs|blobfuse2?)"


def is_bucket_url(text: str) -> bool:
    return text[:5].lower() == "s3://"


def is_bucket_dir(path: str) -> bool:
    return os.path.basename(path).startswith("s3%3A%2F%2F")


def local_dir_of(url: str) -> str:
    """The local directory that stands for a bucket. Raises ValueError with the reason."""
    from urllib.parse import quote

    parts = [part for part in url[len("s3://") :].split("/") if part]
    if not parts or not re.fullmatch(r"[a-zA-Z0-9][a-zA-Z0-9_.-]*", parts[0]) or {".", ".."} & set(parts):
        raise ValueError("it must be written as s3://BUCKET/PREFIX")
    name = quote("s3://" + "/".join(parts), safe="!'()*")
    if len(name) > FILE_NAME_BYTES_MAX:
        raise ValueError("the prefix is too long")
    return os.path.join(_local_root(), name)


def _local_root() -> str:
    home = os.path.expanduser("~")
    if os.path.isabs(home) and os.access(home, os.W_OK):
        return os.path.join(home, ".rankzero", "buckets")
    root = "/tmp/rankzero-buckets-%d" % os.getuid()
    try:
        os.makedirs(root, 0o700, exist_ok=True)
        found = os.lstat(root)
    except OSError as error:
        raise ValueError(str(error)) from error
    if found.st_uid != os.getuid() or found.st_mode & 0o022:
        raise ValueError("%s is not private to this user" % root)
    return root


def _mounts() -> list[tuple[str, str | None]]:
    text = proc_file("self/mounts")
    mounts = []
    for line in text.split("\n")[:-1] if " fuse" in text else []:
        source, point, kind = line.split(" ")[:3]
        driver = re.fullmatch(DRIVERS, source if kind == "fuse" else kind)
        plain = re.sub(r"\\(\d{3})", lambda code: chr(int(code.group(1), 8)), point)
        mounts.append((plain, driver.group(1) if driver else None))
    return mounts


def bucket_mount_of(path: str) -> str | None:
    """The program that has mounted the bucket in which `path` is, or None."""
    mounts = sorted(_mounts(), key=lambda mount: len(mount[0]))
    if not any(driver for _, driver in mounts):
        return None

    def driver_at(place: str) -> str | None:
        above = [driver for point, driver in mounts if (place + "/").startswith(point.rstrip("/") + "/")]
        return above[-1] if above else None

    # By name first, since a mount whose server is away does not answer.
    return driver_at(path) or driver_at(os.path.realpath(path))
