"""Converts between the strings of the operating system and the UTF-8 that records and Node use.

Python decodes paths, arguments and the environment by the locale; Node always decodes them as UTF-8.
"""
import json
import os


def decode_file(content: bytes) -> str:
    """The text of a file in UTF-8 or UTF-16, without a byte order mark. Raises UnicodeDecodeError."""
    return content.decode(json.detect_encoding(content))


def as_utf8(native: str) -> str:
    """A path or environment value as Node reads the same bytes. Invalid bytes become U+FFFD."""
    try:
        return os.fsencode(native).decode("utf-8", "replace")
    except UnicodeEncodeError:
        return native  # It did not come from the operating system.


def as_native(text: str) -> str:
    """The string for which Python passes the UTF-8 bytes of `text` to the operating system."""
    try:
        return os.fsdecode(text.encode("utf-8", "surrogateescape"))
    except UnicodeError:
        return os.fsdecode(text.encode("utf-8", "replace"))


def path_bytes(path: str) -> bytes:
    """Like os.fsencode, but text that the locale cannot encode, even a lone surrogate, becomes UTF-8."""
    try:
        return os.fsencode(path)
    except UnicodeEncodeError:
        pass
    try:
        return path.encode("utf-8", "surrogateescape")
    except UnicodeEncodeError:
        return path.encode("utf-8", "surrogatepass")


def encodable(argument: str) -> str:
    """An argument for a command: unchanged if the locale can encode it, as it can any path, else as UTF-8."""
    try:
        os.fsencode(argument)
        return argument
    except UnicodeEncodeError:
        return as_native(argument)
