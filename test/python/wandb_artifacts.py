"""Artifacts through wandb's API. The same checks hold for the stand-in and for the real package."""

import glob
import os
import pathlib
import shutil
import sys

import wandb

rank = os.environ.get("RANK", "0")
os.makedirs("rank" + rank)
os.chdir("rank" + rank)
Path = pathlib.Path


def fails(kind, call, *args):
    try:
        call(*args)
    except kind:
        return True
    return False


def produce(run):
    os.makedirs("data/sub")
    Path("data/sub/a.txt").write_text("a")
    Path("data/__1_0.distcp").write_text("shard")
    data = wandb.Artifact("..", "dataset", "digits", {"rows": 2})
    data.add_dir("data", "in")
    shutil.rmtree("data")
    with data.new_file("note.txt", "w") as file:
        file.write("note")
    data.add(wandb.Table(columns=["x", "page"], data=[[1, wandb.Html("<p>", inject=False)]]), "table")
    data.add_reference(Path("../external").resolve().as_uri(), "ext")
    data.add_reference("gs://bucket/big.bin")
    assert run.log_artifact(data, aliases=["3", "%33", "a@b"]) is data
    for epoch in range(3):
        run.log({"loss": epoch})
        Path("net.pt").write_text("weights %d" % epoch)
        run.log_model("net.pt", "net", aliases=["best"] if epoch == 1 else None)
    os.unlink("net.pt")
    assert data.wait().version == "v0" and data.name == "..:v0" and isinstance(data, wandb.Artifact)
    staged = glob.glob(os.path.join(os.environ["RANKZERO_DIR"], ".staging-*", "*"))
    assert os.environ["WORLD_SIZE"] != "1" or list(map(os.path.basename, staged)) == ["lock"], staged


def consume(run):
    data = run.use_artifact("team/p/..:3", type="dataset")
    assert (data.metadata, data.description) == ({"rows": 2}, "digits")
    assert sorted(data.aliases) == ["%33", "3", "a@b", "latest"], data.aliases
    root = Path(data.download())
    names = "in/sub/a.txt", "in/__1_0.distcp", "note.txt", "ext/e.txt"
    texts = [(root / name).read_text() for name in names]
    assert texts == ["a", "shard", "note", "external"] and not (root / "note.txt").is_symlink()
    assert data.get_entry("big.bin").ref == "gs://bucket/big.bin"
    assert data.get("table").get_column("x") == [1]
    assert isinstance(data.get("table").data[0][1], wandb.Html)
    assert Path(run.use_model("net:best")).read_text() == "weights 1"
    first = run.use_artifact("net:v0")
    assert Path(first.file("here")).read_text() == "weights 0"
    first.aliases.append("oldest")
    first.save()
    assert fails(wandb.errors.CommError, run.use_artifact, "net:v3")
    assert fails(ValueError, run.use_artifact, "net", "dataset")
    draft = first.new_draft()
    draft.add_reference(data.get_entry("note.txt"))
    run.log_artifact(draft)
    assert sorted(file.name for file in run.use_artifact("net").files()) == ["net.pt", "note.txt"]


def other_project(run):
    Path("net.pt").write_text("other")
    assert run.log_artifact("net.pt", "net", "model").wait().version == "v0"
    assert Path(run.use_model("net:v0")).read_text() == "other"


with wandb.init(project=sys.argv[2]) as run:
    globals()[sys.argv[1]](run)
