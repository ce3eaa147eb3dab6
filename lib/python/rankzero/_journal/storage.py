"""Where a journal writes: in its ring or in segments, and from one place to another.

In: places (_journal/files.py). Out: the views, the header and the cursor that _journal/writer.py writes with.
Invariants: the cursor changes at once or not at all; what was written stays readable from where it is, or
goes along. It writes no record.
"""
from typing import Optional

from .._base.format import EPOCH, HEAD, LOST, PROMISED, REFUSED, seed_of
from .files import Place, remake
from .header import OwnerHeader
from .native import JournalState
from .ring import Ring
from .segments import Segments


class Placed(JournalState):
    _ring: Optional[Ring] = None

    def __init__(self, place: Place) -> None:
        self.instance = place.instance
        self._seed = seed_of(place.instance)
        self._epoch = 0
        self._retry_at = 0.0
        self._settle(place)

    def _settle(self, place: Place) -> None:
        self._hold(place)
        self._segments = Segments(place.instance, place.directories, place.overflow_cap, place.may_use)
        self._in_ring = self._ring is not None
        # Seq and points so far; offset of the next record in the file of the ring, or in the open segment;
        # in the ring also the end of the room there, and what the ring offset is more than the one in the
        # file. One tuple: it changes at once or not at all.
        self._cursor = (0, 0, 0, 0, 0)

    def _hold(self, place: Place) -> None:
        self.path = place.path
        """Empty while no directory takes the journal (_journal/deferred.py)."""
        self.mapped = place.map is not None
        self._place = place
        memory = memoryview(place.map) if place.map is not None else None
        self._ring = Ring(memory, place.header_bytes, self._seed) if memory is not None else None
        self._header = OwnerHeader(memory, place.fd)
        if self._ring is not None:
            self._u8, self._u32, self._f64 = self._ring.u8, self._ring.u32, self._ring.f64

    def move(self, place: Place) -> None:
        """From nowhere to a place: no record was written before, and what was counted stays."""
        counted = self._header.cells
        self._settle(place)
        for cell in (LOST, REFUSED, PROMISED):
            self._header.cells[cell] = counted[cell]
        self._retry_at = 0.0

    def _enter_segments(self) -> None:
        """The epoch gets odd, whether or not an interrupted attempt made it so already."""
        self._epoch = self._epoch // 2 * 2 + 1
        self._header.cells[EPOCH] = self._epoch
        self._cursor = (*self._cursor[:2], 0, 0, 0)
        self._in_ring = False

    def _remake(self) -> None:
        """Somebody has deleted its files, as systemd does at a user's last logout: the same ones again."""
        self._segments.remake(0 if self._in_ring else self._cursor[2])
        place = remake(self._place)
        if place is None:
            return
        old, self._place = self._place, place
        self._header.detach()
        if self._ring is not None:
            self._ring.release()
        self._hold(place)
        old.release()
        if self._in_ring and self._ring is not None:
            self._go_to_head(self._ring)
        elif self._in_ring:
            self._enter_segments()
            self._header.store()

    def _go_to_head(self, ring: Ring) -> None:
        """With no room there yet: the next record makes some."""
        head = int(self._header.cells[HEAD])
        at = ring.position(head)
        self._cursor = (*self._cursor[:2], at, at, head - at)

    def _enter_ring(self, ring: Ring) -> None:
        self._finish_segment()
        self._go_to_head(ring)
        self._in_ring = True
        self._epoch += 1
        self._header.cells[EPOCH] = self._epoch

    def _finish_segment(self) -> None:
        """No more records go to the open segment."""
        seq, points, used, _, _ = self._cursor
        self._segments.finish(seq, used)
        self._cursor = (seq, points, 0, 0, 0)
