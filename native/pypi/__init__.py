"""What `pip install rankzero` gets: wheels with the command, its compiled parts and the Python client.

`backend.py` builds one when pip is given a checkout, `release.py` all that are published.
"""

import sys

# pip reads Requires-Python only after this package has built the metadata.
if sys.version_info < (3, 11):  # noqa: UP036
    sys.exit("rankzero cannot be installed with Python %d.%d. Use 3.11 or newer." % sys.version_info[:2])
