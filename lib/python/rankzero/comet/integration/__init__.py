"""A stand-in for `comet_ml.integration`. Its modules import their framework only when they are used."""

from . import pytorch, sklearn

__all__ = ["pytorch", "sklearn"]
