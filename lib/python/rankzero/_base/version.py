"""The version of the client. `npm version` keeps it equal to the one in package.json."""

__version__ = "0.1.0"
