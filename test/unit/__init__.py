"""Unit tests of the Python client. They run in one interpreter and need only the standard library."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib" / "python"))
