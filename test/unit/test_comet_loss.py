"""`torch/loss` under `--take comet`, with a stand-in for PyTorch. test/frameworks/ uses the real one."""

import sys
from types import ModuleType, SimpleNamespace
from unittest import mock

from rankzero._compat.comet.loss import LossHooks

from .drop_ins import CometTest


def torch_modules():
    """New classes for each test, because the hooks patch them."""

    class Tensor:
        def __init__(self, value, size=1, nbytes=4, is_cuda=False):
            self.is_cuda = is_cuda
            self.item, self.numel, self.detach = lambda: value, lambda: size, lambda: self
            self.untyped_storage = lambda: SimpleNamespace(nbytes=lambda: nbytes)

        def backward(self, during=lambda: "done"):
            return during()

    def scaler():
        return type("Scaler", (), {"scale": lambda self, outputs: Tensor(outputs.item() * 1024)})

    class Accelerator:
        def backward(self, loss):
            return Tensor(loss.item() / 2).backward()

    frames = SimpleNamespace(skip_code=lambda code: None, set_eval_frame=lambda callback: None)
    native = SimpleNamespace(
        _dynamo=SimpleNamespace(eval_frame=frames), _len_torch_dispatch_stack=int, _is_tracing=bool
    )
    contents = {
        "torch": {
            "__version__": "2.6.0",
            "Tensor": Tensor,
            "_C": native,
            "compiler": SimpleNamespace(is_dynamo_compiling=mock.Mock(return_value=False)),
            "cuda": SimpleNamespace(is_current_stream_capturing=bool),
        },
        "torch.amp": {"GradScaler": scaler()},
        "torch.distributed.fsdp.sharded_grad_scaler": {"ShardedGradScaler": scaler()},
        "accelerate.accelerator": {"Accelerator": Accelerator},
    }
    modules = {name: ModuleType(name) for name in contents}
    for name, module in modules.items():
        vars(module).update(contents[name])
    return modules


class AutomaticMetrics:
    """Takes the first loss of each optimizer step."""

    def __init__(self):
        self.pending, self.losses = [], []

    def takes_loss(self, run):
        return not self.pending

    def set_loss(self, run, value):
        self.pending.append(value)

    def step(self):
        self.losses += self.pending
        self.pending = []


class LossTest(CometTest):
    def install(self, has_experiment=True, **options):
        """The run opens first, so that its own hooks do not see the stand-in."""
        self.automatic = AutomaticMetrics()
        if has_experiment:
            self.experiment = self.start(**options)
            self.use(mock.patch.object(self.experiment._run._lifecycle, "autolog", self.automatic))
        self.modules = torch_modules()
        # patch.dict would also unload the modules that the client imports in the meantime.
        for name, module in self.modules.items():
            if name in sys.modules:
                self.addCleanup(sys.modules.__setitem__, name, sys.modules[name])
            else:
                self.addCleanup(sys.modules.pop, name)
            sys.modules[name] = module
        self.torch = self.modules["torch"]
        self.Tensor = self.torch.Tensor
        LossHooks(self.torch)

    def train(self, backward=lambda loss: loss.backward(), make=None, steps=21):
        """Returns the recorded losses. The loss of a step is its number."""
        self.automatic.losses, self.experiment._backward_calls = [], 0
        for step in range(steps):
            self.assertEqual(backward((make or self.Tensor)(step)), "done")
            self.automatic.step()
        return self.automatic.losses

    def test_backward_works_without_an_experiment(self):
        self.install(has_experiment=False)
        self.assertEqual(self.Tensor(1).backward(), "done")
        self.assertEqual(self.stderr(), "")

    def test_every_tenth_loss_is_recorded_before_it_is_scaled(self):
        self.install()
        scaler = self.modules["torch.amp"].GradScaler()
        accelerator = self.modules["accelerate.accelerator"].Accelerator()
        for name, backward in {
            "plain": lambda loss: loss.backward(),
            "nested": lambda loss: loss.backward(self.Tensor(-1).backward),
            "scaler": lambda loss: scaler.scale(loss).backward(),
            "scaler by keyword": lambda loss: scaler.scale(outputs=loss).backward(),
            "accelerate": accelerator.backward,
            "accelerate by keyword": lambda loss: accelerator.backward(loss=loss),
        }.items():
            with self.subTest(name):
                self.assertEqual(self.train(backward), [0, 10, 20])
        self.assertIsNone(self.experiment._step)

    def test_switches(self):
        self.install()
        for owner, name, value in [
            (self.experiment, "auto_metric_logging", False),
            (self.experiment, "disabled_monkey_patching", True),
            (self.experiment, "autolog_metrics_ignore", {"pytorch:loss"}),
            (self.experiment._run._lifecycle, "autolog", None),
            (self.torch.compiler.is_dynamo_compiling, "side_effect", lambda: True),
        ]:
            with self.subTest(name):
                before = getattr(owner, name)
                setattr(owner, name, value)
                try:
                    self.assertEqual(self.train(), [])
                finally:
                    setattr(owner, name, before)

    def test_a_trace_or_a_capture_is_skipped_silently(self):
        self.install()
        for owner, name, is_cuda, expected in [
            (self.torch._C, "_len_torch_dispatch_stack", False, None),
            (self.torch._C, "_is_tracing", False, None),
            (self.torch.cuda, "is_current_stream_capturing", True, None),
            (self.torch.cuda, "is_current_stream_capturing", False, 7),
        ]:
            with self.subTest(name, is_cuda=is_cuda), mock.patch.object(owner, name, lambda: True):
                loss = self.Tensor(7, is_cuda=is_cuda)
                self.assertEqual(self.train(make=lambda _, loss=loss: loss, steps=1), [expected])
        self.assertEqual(self.train(make=lambda _: self.Tensor(7, is_cuda=True), steps=1), [7])
        self.assertNotIn("torch/loss", self.stderr())

    def test_only_plain_scalars_are_read(self):
        self.install()
        distributed = type(
            "DTensor", (self.Tensor,), {"placements": (), "to_local": lambda _: self.Tensor(7)}
        )
        for name, loss, expected in [
            ("replicated", distributed(0), 7),
            ("unreadable", self.Tensor("text"), None),
            ("vector", self.Tensor(1, size=2), None),
            ("without storage", self.Tensor(1, nbytes=0), None),
            ("subclass", type("Subclass", (self.Tensor,), {})(1), None),
        ]:
            with self.subTest(name):
                self.assertEqual(self.train(make=lambda _, loss=loss: loss, steps=1), [expected])
                self.assertEqual(self.stderr().count("a loss is skipped"), int(expected is None))

    def test_an_error_of_backward_reaches_the_script(self):
        self.install()
        with self.assertRaises(ZeroDivisionError):
            self.Tensor(1).backward(lambda: 1 / 0)
        self.automatic.step()
        self.assertEqual(self.train(), [0, 10, 20])

    def test_an_error_of_the_hook_turns_only_the_metric_off(self):
        self.install()
        copy = self.torch._C._is_tracing = mock.Mock(side_effect=RuntimeError("changed"))
        self.assertEqual(self.train(), [])
        self.assertEqual(copy.call_count, 1)
        self.experiment._run._lifecycle.autolog = None
        self.experiment.end()
        self.assertIn("RuntimeError: changed", self.stderr())

    def test_an_unsupported_pytorch_is_refused(self):
        self.install(has_experiment=False)
        del self.Tensor.backward
        with self.assertRaises(AttributeError):
            LossHooks(self.torch)
