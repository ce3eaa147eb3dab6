"""Records `self.log()` from every rank under `--take`, although a tracker's logger runs on rank 0 only."""
