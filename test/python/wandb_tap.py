"""Uses the real wandb as training scripts do, and prints what it observes as JSON."""

import json
import multiprocessing
import os
import sys

outside = []


def refuse_outside(event, args):
    is_network = event == "socket.getaddrinfo" or (event == "socket.connect" and isinstance(args[1], tuple))
    if is_network or (event == "subprocess.Popen" and "wandb-core" in str(args[1])):
        outside.append(event)
        raise OSError("refused by the test")


sys.addaudithook(refuse_outside)

import wandb  # noqa: E402


def public_names():
    owners = ("", "Run", "Config", "Settings", "Table", "Image", "Artifact", "plot", "sdk", "util", "errors")
    return sorted(
        f"{owner}.{name}"
        for owner in owners
        for name in dir(getattr(wandb, owner) if owner else wandb)
        if not name.startswith("_")
    )


def in_child(run, name):
    run.log({name: 1})


def train():
    seen = {"names": public_names(), "login": wandb.login()}
    run = wandb.init(project="tap", id="job7", tags=["a"], config={"lr": 0.5}, resume="allow")
    seen["isReal"] = type(run) is wandb.sdk.wandb_run.Run and type(run.config) is wandb.Config
    seen["identity"] = [run.id, run.name, run.resumed, os.path.isdir(run.dir), run.url[:7], run.offline]
    wandb.config.batch = 8
    run.name = "renamed"
    wandb.define_metric("loss", summary="min")
    for step in range(3):
        wandb.log({"loss": 3 - step}, step=2 * step, commit=False)
    wandb.log({"val": {"acc": 0.5}, "table": wandb.Table(columns=["a"], data=[[1]])})
    run.summary["best"] = 0.75
    seen["summary"] = [
        run.step,
        dict(run.summary["loss"]),
        run.summary["val"]["acc"],
        run.summary.get("best"),
    ]
    with open(os.path.join(run.dir, "notes.txt"), "w") as file:
        file.write("text")
    artifact = wandb.Artifact("weights", "model")
    artifact.add_file(__file__, "train.py")
    seen["version"] = run.log_artifact(artifact).wait().version
    run.link_artifact(artifact, "registry/models")
    seen["api"] = [list(wandb.Api().runs("a/b")) for _ in range(2)]
    seen["api_run"] = [one.id for one in (wandb.Api().run(run.path), *wandb.Api().runs("tap"))]
    try:
        wandb.Api().run("a/tap/absent")
    except wandb.errors.CommError as error:
        seen["api_error"] = str(error)
    run.mark_preempting()
    for method in ("fork", "spawn"):
        child = multiprocessing.get_context(method).Process(target=in_child, args=(run, method))
        child.start()
        child.join()
        seen[method] = child.exitcode
    # rankzero records printed lines itself. Nothing of wandb may be above or below its hook.
    write = vars(sys.stdout).get("write")
    seen["isConsoleWrapped"] = (
        getattr(write, "_before", write) is not None or sys.stdout is not sys.__stdout__
    )
    wandb.finish()
    return {**seen, "outside": outside, "after": wandb.run}


if __name__ == "__main__":
    print(json.dumps(public_names() if sys.argv[1:] == ["names"] else train()))
