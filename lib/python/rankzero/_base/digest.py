"""The ids that are made of names: of meetings, jobs and experiments."""
import sys
from importlib import import_module

try:
    # hashlib would load OpenSSL at every start, to hash a few bytes. The module `random` avoids it, too.
    _sha256 = import_module("_sha2" if sys.version_info >= (3, 12) else "_sha256").sha256
except ImportError:
    _sha256 = import_module("hashlib").sha256


def digest_of(*parts: str) -> str:
    """The first 32 hex digits of the SHA-256 of the parts, joined by NUL."""
    return str(_sha256("\0".join(parts).encode("utf-8", "replace")).hexdigest()[:32])
