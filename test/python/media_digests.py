"""Prints a digest of the files that seeded audio clips and tables of each type become."""

import datetime
import hashlib
import json
import math
import random
import warnings

import numpy as np
import pandas as pd
import polars as pl
import torch
from rankzero._media.media import audio_of, table_of

rng = random.Random(7)
SHAPES = [(0,), (1,), (50,), (1, 50), (50, 1), (2, 50), (50, 2), (8, 9), (3, 3), (1, 1, 2, 40), (40_000,)]
FLOATS = [0.0, -0.0, 1.0, 0.1, 1e-7, 1e21, 123456.789, math.nan, math.inf, -math.inf]
TEXTS = ["", "a", "a,b", "a\tb", 'say "x"', "two\nlines", "=1+1", "-3", "-x", " @a", "é", "\U0001f600"]


def clips(dtype):
    for shape in SHAPES:
        peaks = [np.iinfo(dtype).max, 100] if "int" in dtype else [0, 0.5, 1.5, 17, 30_000, 60_000]
        for peak in peaks:
            lowest = 0 if dtype.startswith("u") else -peak
            values = np.array([rng.uniform(lowest, peak) for _ in range(math.prod(shape))])
            if "float" in dtype and len(values) > 1 and rng.random() < 0.3:
                values[:2] = rng.sample(FLOATS[-3:], 2)
            yield values.astype(dtype).reshape(shape)


def audio(dtype):
    for clip in clips(dtype):
        forms = [clip, np.asfortranarray(clip), torch.from_numpy(clip), clip.tolist()]
        forms += [torch.from_numpy(clip).bfloat16()] if dtype == "float32" else []
        for data in forms if clip.size < 1000 else forms[:1]:
            yield from (audio_of(data, 16_000, normalizes) for normalizes in (False, True))


def columns(rows):
    def some(values):
        return [rng.choice(values) for _ in range(rows)]

    floats = [*FLOATS, *(rng.gauss(0, 10 ** rng.randint(-9, 9)) for _ in range(20))]
    days = [datetime.datetime(2020, 1, day, 3, tzinfo=datetime.UTC) for day in range(1, 9)]
    return {
        "f": some(floats),
        "i": some([0, -1, 7, 2**62]),
        "b": some([True, False]),
        "=s": some(TEXTS),
        "n": some([None, 1, 2]),
        "t": some([None, *TEXTS]),
        "d": some(days),
    }


def pandas_frames(data):
    frame = pd.DataFrame(data)
    yield from (frame, frame.convert_dtypes(), frame.astype(object), frame[["t"]], frame["f"], frame[[]])
    yield from (frame.astype({"f": dtype}) for dtype in ("float32", "float16", "Float32", "double[pyarrow]"))
    yield from (frame.astype({"i": "uint8", "=s": "category"}), frame.set_index(["f", "=s"]))


def polars_frames(data):
    frame = pl.DataFrame(data)
    yield from (frame, frame.cast({"f": pl.Float32}), frame.select("t"), frame.select("n"))


def plain_tables(data):
    yield from (data, [dict(zip(data, row)) for row in zip(*data.values())], np.array([data["f"]] * 2).T)


def tables(forms):
    for rows in (1, 2, 30, 300):
        for data in forms(columns(rows)):
            yield from (table_of(data, None, mark, index) for mark in ",\t" for index in (True, False))


def digest(files):
    return hashlib.sha256(repr(list(files)).encode()).hexdigest()[:12]


warnings.simplefilter("ignore")
types = ["float16", "float32", "float64", "int8", "uint8", "int16", "uint16", "int32"]
found = {dtype: digest(audio(dtype)) for dtype in types}
found |= {forms.__name__: digest(tables(forms)) for forms in (pandas_frames, polars_frames, plain_tables)}
print(json.dumps(found))
