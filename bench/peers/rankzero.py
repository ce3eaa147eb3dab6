"""rankzero as its README has it, under `rankzero run --nproc`."""
import json
import os
import subprocess


def begin(directory, rank, world):
    import rankzero

    run = rankzero.init(project="bench")
    return lambda values, step: run.log(values, step=step), run.end


def count(directory):
    """Through the command that users have, not through what the run says of itself."""
    command = [*json.loads(os.environ["RANKZERO_CLI"]), "export", "--points", "--dir", directory]
    export = subprocess.run(command, check=True, stdout=subprocess.PIPE)
    return sum("metric" in json.loads(line) for line in export.stdout.splitlines())
