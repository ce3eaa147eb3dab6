"""The exception that `init()` and the readers raise."""


class RankzeroError(ValueError):
    """An error with a code and a suggested fix. A subclass of `ValueError`.

    Attributes:
        code: The error code, such as `USAGE` or `NOT_FOUND`.
        message: What failed.
        remedy: How to fix it.
    """

    def __init__(self, code: str, message: str, remedy: str) -> None:
        super().__init__("%s. %s" % (message, remedy))
        self.code = code
        self.message = message
        self.remedy = remedy
