"""Forwards a live run to Trackio, and continues from its cursor after a restart.

usage: python forward.py RUN
"""

import sys
from pathlib import Path

import rankzero
import trackio

run = rankzero.read(sys.argv[1])
saved = Path(f"{run.id}.cursor")
cursor = saved.read_text() if saved.exists() else None

trackio.init(project=run.status["project"], name=run.id, config=run.params, resume="allow")
try:
    for event in run.follow(cursor=cursor):
        if event["type"] == "row":
            row = event["row"]
            prefix = "" if row["role"] == "default" else row["role"] + "/"
            trackio.log({prefix + row["metric"]: row["value"]}, step=row["step"])
        elif event["type"] == "rewind":
            print("Trackio keeps the rows that this rewind has removed:", event["removed"])
        cursor = event["cursor"]
finally:
    # Trackio buffers what is logged. Saving the cursor after that may repeat rows, but never skips one.
    trackio.finish()
    if cursor is not None:
        saved.write_text(cursor)
