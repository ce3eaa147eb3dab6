"""Checks of tables, images and histograms with real NumPy, PyTorch, pandas and polars values.

media.long.test.ts runs this file. Pillow decodes the images.
"""

import dataclasses
import datetime
import io
import os
import sys
import tempfile
import unittest
from unittest import mock

import ml_dtypes
import numpy as np
import pandas as pd
import polars as pl
import pyarrow
import torch
from PIL import Image
from rankzero._media import convert as comet_assets
from rankzero._media import media
from rankzero._media.histogram import histogram_of


def decoded(data, layout="auto"):
    return np.asarray(Image.open(io.BytesIO(media.image_of(data, layout)))).tolist()


def csv(data, columns=None):
    return media.table_of(data, columns).decode().splitlines()


class Images(unittest.TestCase):
    def test_dtypes(self):
        ramp = torch.tensor([[0, 0.25, 1]])
        floats = [ramp.to(kind) for kind in (torch.half, torch.bfloat16, torch.double, torch.float8_e5m2)]
        floats += [ramp.numpy().astype(ml_dtypes.bfloat16), ramp.clone().requires_grad_()]
        integers = [np.array([[0, 64, 255]], kind) for kind in ("u1", "i2", "u2", "i8")]
        deep = [np.array([[0, 64 * 257, 65535]], "u2"), torch.tensor([[0, 1028, 4095]], dtype=torch.uint16)]
        for each in floats + integers + deep:
            self.assertEqual(decoded(each), [[0, 64, 255]], each)
        self.assertEqual(decoded(ramp > 0.5), [[0, 0, 255]])

    def test_ranges(self):
        for values, expected in [
            ([0.2, 0.4], [51, 102]), ([20.0, 200.0], [20, 200]), ([-0.6, 0.6], [51, 204]),
            ([-2.0, 0.0, 3.0], [0, 102, 255]), ([-100, 0, 400], [0, 51, 255]),
            ([np.nan, np.inf, -np.inf, 0.2], [0, 255, 0, 51]),
        ]:
            self.assertEqual(decoded(np.array([values])), [expected])

    def test_layouts(self):
        hwc = np.arange(5 * 6 * 3, dtype="u1").reshape(5, 6, 3)
        chw = torch.tensor(hwc).permute(2, 0, 1)
        for each in (hwc, hwc[None], chw, chw[None], chw[None, None], chw.numpy(), chw.tolist(), [chw]):
            self.assertEqual(decoded(each), hwc.tolist())
        self.assertEqual(decoded(chw[:, :, :4]), hwc[:, :4].tolist())
        self.assertEqual(decoded(hwc[:3, :4]), hwc[:3, :4].tolist())
        self.assertEqual(decoded(hwc.swapaxes(0, 1), "WHC"), hwc.tolist())

    def test_batch_is_the_grid_of_tensorboard(self):
        from torch.utils.tensorboard._utils import convert_to_HWC

        batch = np.random.default_rng(0).integers(0, 256, (11, 3, 5, 6), "u1")
        expected = convert_to_HWC(batch, "NCHW").tolist()
        for each in (batch, torch.tensor(batch), list(torch.tensor(batch)), batch.transpose(0, 2, 3, 1)):
            self.assertEqual(decoded(each), expected)
        with mock.patch.dict(sys.modules, numpy=None):
            without_numpy = media.image_of(batch.tolist())
        self.assertEqual(without_numpy, media.image_of(batch))

    def test_refusals(self):
        shapes = [(7,), (2, 8, 8), (0, 8), (2, 2, 3, 8, 8), ()]
        for each in [*map(np.zeros, shapes), np.zeros((2, 2), complex), [[1, 2], [3]], [["a"]]]:
            self.assertRaises(ValueError, media.image_of, each)


class Tables(unittest.TestCase):
    def test_index(self):
        frame = pd.DataFrame({"a": ["x", "y"], "b": [1, 2], "c": [0.5, 2.0]})
        self.assertEqual(csv(frame), ["a,b,c", "x,1,0.5", "y,2,2.0"])
        self.assertEqual(csv(frame[1:]), ["index,a,b,c", "1,y,2,2.0"])
        self.assertEqual(csv(frame.set_index(["a", "b"])), ["a,b,c", "x,1,0.5", "y,2,2.0"])
        self.assertEqual(csv(frame.groupby("a").agg({"b": ["min", "max"]}))[:2], ["a,b/min,b/max", "x,1,1"])
        self.assertEqual(csv(pd.Series({"cat": 3})), ["index,value", "cat,3"])
        self.assertEqual(csv({"n": pd.Series({"cat": 3})}), ["index,n", "cat,3"])
        self.assertEqual(comet_assets.table_of(frame.set_index("a"), False, "t.tsv", {})[:6], b"a\tb\tc\n")

    def test_containers(self):
        columns = {"a": [1, 2], "b": ["xy", "z"]}
        row = dataclasses.make_dataclass("Row", ["a", "b"])
        for each in (
            columns, pl.DataFrame(columns), pyarrow.table(columns), [row(1, "xy"), row(2, "z")],
            {"a": torch.tensor([1, 2]), "b": np.array(columns["b"])}, io.StringIO("a,b\r\n1,xy\r\n2,z"),
            np.array([(1, "xy"), (2, "z")], [("a", "i4"), ("b", "U2")]),
            list(pd.DataFrame(columns).itertuples(index=False)),
        ):
            self.assertEqual(csv(each), ["a,b", "1,xy", "2,z"], each)
        self.assertEqual(csv(pl.Series("a", [1])), ["a", "1"])
        self.assertEqual(csv(["cat", "dog"]), ["cat", "dog"])
        self.assertEqual(csv({"label": "cat", "score": 1}), ["label,score", "cat,1"])
        self.assertEqual(csv(torch.tensor([[-1.5, 2]]), np.array(["a", "b"])), ["a,b", "-1.5,2"])

    def test_cells(self):
        stamp = "2024-01-02 03:04:05.123456789"
        for value, expected in [
            (2**70, str(2**70)), (np.uint64(2**64 - 1), str(2**64 - 1)), (0.1 + 0.2, "0.30000000000000004"),
            (np.float32(-0.1), "-0.1"), (torch.tensor(-0.123456789, dtype=torch.double), "-0.123456789"),
            (None, ""), (pd.NA, ""), (pd.NaT, ""), (np.nan, "NaN"), (np.True_, "true"), ("=A1", "'=A1"),
            (datetime.date(2024, 1, 2), "2024-01-02"), (pd.Timestamp(stamp), stamp),
            (np.arange(2000), '"[%s]"' % ",".join(map(str, range(2000)))), ({"k": None}, '"{""k"":null}"'),
        ]:
            frame = pd.DataFrame({"a": pd.Series([value], dtype=object), "b": [1]})
            self.assertEqual([csv([[value, 1]])[0], csv(frame)[1]], [expected + ",1"] * 2)
        typed = pd.DataFrame({
            "i": pd.array([2**62 + 1, None], "Int64"), "f": np.array([0.1, np.nan], "f4"),
            "t": pd.to_datetime([stamp, None]), "c": pd.Categorical([7, None]),
        })
        self.assertEqual(csv(typed)[1:], ["%d,0.1,%s,7" % (2**62 + 1, stamp), ",NaN,,"])
        polars = pl.from_pandas(typed[["i", "f", "t"]]).with_columns(nested=pl.Series([[1, 2], None]))
        self.assertEqual(csv(polars)[1:], ['%d,0.1,%s,"[1,2]"' % (2**62 + 1, stamp), ",,,"])

    def test_files(self):
        with tempfile.TemporaryDirectory() as folder:
            path = os.path.join(folder, "t.csv")

            def read(content):
                with open(path, "wb") as file:
                    file.write(content)
                return csv(path)

            for encoding in ("utf-8", "utf-8-sig", "utf-16"):
                self.assertEqual(read('é,b\r\n"x,""",=1\r\n'.encode(encoding)), ["é,b", '"x,""",\'=1'])
            self.assertRaisesRegex(ValueError, "UTF-8", read, "é".encode("latin-1"))
            self.assertRaisesRegex(ValueError, "not valid UTF-16.*truncated", read, "a".encode("utf-16")[:-1])
            self.assertRaisesRegex(ValueError, "NUL bytes", read, b"a,b\n\0")
            self.assertRaisesRegex(ValueError, "line 2", read, b'a\n"b')

    def test_refusals(self):
        for each in ("no such.csv", {"a": [1], "b": [1, 2]}, [{"a": 1}, [2]]):
            self.assertRaises(ValueError, csv, each)


class Histograms(unittest.TestCase):
    def test_precomputed(self):
        values = torch.linspace(-1, 1, 1000, dtype=torch.double)
        counts, edges = np.histogram(values.numpy(), 4)
        expected = histogram_of((counts, edges))
        self.assertEqual((sum(expected["counts"]), expected["max"]), (1000, 1))
        for each in (
            torch.histogram(values, 4), torch.histogramdd(values[:, None], [4]), [counts, edges],
            np.histogramdd(values.numpy(), 4), {"counts": counts, "edges": edges},
        ):
            self.assertEqual(histogram_of(each), expected)

    def test_layers_are_samples(self):
        for layers in ([torch.full((2,), 0.5), torch.ones(3)], (torch.ones(2, 1), torch.ones(3))):
            self.assertEqual(sum(histogram_of(layers)["counts"]), 5)

    def test_refusals(self):
        values = np.linspace(0, 7, 50)
        for each in (np.histogram2d(values, values), np.histogram(values, density=True)):
            self.assertRaises(ValueError, histogram_of, each)


unittest.main()
