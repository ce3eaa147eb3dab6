"""Every function that the probe and the automatic metrics replace, and every hook that they register.

A patch is `name | the check that is off without it | purpose`. Each line below it is `tested versions of
PyTorch | module:owner | attributes`. A Python function has the parameters that it must begin with; all others
must be optional. docs/contributing/probe.md has the rules that patches follow.
"""

OLDEST, NEWEST = "2.5", "2.16"
TABLE = """
optimizer | torch | Hook. Ends a step, for the probe, the automatic metrics and the clock (clock.py).
  2.5 2.16 | torch.optim.optimizer: | register_optimizer_step_post_hook(hook)
loader | data | Times and reads batches, for the probe and for torch/data_ms.
  2.5 2.16 | torch.utils.data:dataloader._BaseDataLoaderIter | __next__(self)
worker | workers | Lets a loader worker answer requests for its stack. Every worker calls it first.
  2.5 2.16 | torch.utils.data:_utils.signal_handling | _set_worker_signal_handlers
clip | torch/grad_norm | Reads the norm that the script computes anyway.
  2.5 2.16 | torch.nn.utils: | clip_grad_norm_(parameters,max_norm)
loss | torch/loss | Only under --take comet. Copies the loss before it is scaled (_compat/comet/loss.py).
  2.5 2.16 | torch:Tensor | backward(self)
  2.5 2.16 | torch.amp:GradScaler | scale(self,outputs)
  2.5 2.16 | torch.distributed.fsdp.sharded_grad_scaler:ShardedGradScaler | scale(self,outputs)
  2.5 2.16 | accelerate.accelerator:Accelerator | backward(self,loss)
group | torch | Finds ranks and hangs in the rendezvous, turns on the Flight Recorder, sees failures early.
  2.5 2.16 | torch.distributed: | init_process_group(backend,init_method,timeout,world_size,rank)
  2.5 2.16 | torch.distributed: | destroy_process_group(group)
wait | timing | Times waits for other ranks. Dynamo knows the functions of torch.distributed by identity.
  2.5 2.16 | torch.distributed:ProcessGroup | allreduce allreduce_coalesced reduce broadcast gather scatter
  2.5 2.16 | torch.distributed:ProcessGroup | allgather _allgather_base _end_coalescing
  2.5 2.16 | torch.distributed:ProcessGroup | allgather_into_tensor_coalesced alltoall alltoall_base
  2.5 2.16 | torch.distributed:ProcessGroup | reduce_scatter reduce_scatter_tensor_coalesced send recv
  2.5 2.16 | torch.distributed:ProcessGroup | _reduce_scatter_base barrier monitored_barrier
      2.16 | torch.distributed:ProcessGroup | all_gather_single all_gather_single_coalesced all_to_all_single
      2.16 | torch.distributed:ProcessGroup | gather_single reduce_scatter_single
      2.16 | torch.distributed:ProcessGroup | reduce_scatter_single_coalesced
  2.5 2.16 | torch.distributed:Work | wait
  2.5 2.16 | torch:_C.Future | wait
operator | timing | Times the waits of DTensor and of compiled graphs, by replacing the operators' _op.
  2.5 2.16 | torch.distributed._functional_collectives:torch.ops._c10d_functional | wait_tensor
      2.16 | torch.distributed._functional_collectives:torch.ops._c10d_functional | wait_tensors
ddp_init | timing | Times the first broadcast, and finds models whose wrapper never runs.
  2.5 2.16 | torch.nn.parallel:DistributedDataParallel | __init__(self,module)
ddp | timing | Counts forward passes, also for the clock, and times the broadcast of buffers.
  2.5 2.16 | torch.nn.parallel:DistributedDataParallel | _pre_forward(self)
reducer | timing | Hooks, also on autograd's nodes. They time the waits of DDP's reducer.
  2.5 2.16 | torch:_C._ImperativeEngine | queue_callback
      2.16 | torch.distributed:ProcessGroup | register_pre_hook
fsdp | timing | Counts the forward passes of FSDP2, and finds its unsharded parameters.
      2.16 | torch.distributed.fsdp:_fully_shard._fsdp_param_group.FSDPParamGroup | wait_for_unshard(self)
fsdp_backward | clock | Counts the synchronized backward passes of FSDP1.
  2.5 2.16 | torch.distributed.fsdp._runtime_utils: | _post_backward_final_callback(state,module)
join | clock | Lets ranks with unequal numbers of batches agree on the tick again.
  2.5 2.16 | torch.distributed.algorithms.join:Join | __exit__(self,type,value,traceback)
accumulated | clock | Hook. Counts the synchronized backward passes of DDP and FSDP2.
  2.5 2.16 | torch:Tensor | register_post_accumulate_grad_hook(self,hook)
gradient | gradients | Hook. Counts backward passes, and sums one local gradient per optimizer.
  2.5 2.16 | torch:Tensor | register_hook(self,hook)
autograd | gradients | Removes our hooks before compiled autograd would trace them.
  2.5 2.16 | torch:_C._dynamo.compiled_autograd | set_autograd_compiler
compile | compilation | Marks the start of a compilation.
  2.5 2.16 | torch._dynamo:callback.CompilationCallbackHandler | run_start_callbacks(self,args)
compiled | compilation | Marks its end.
  2.5 2.16 | torch._dynamo:callback.CompilationCallbackHandler | run_end_callbacks(self,args)
stream | gpu | Finds the streams whose queries tell that a GPU is idle.
  2.5 2.16 | torch:_C | _cuda_setStream
stream_wait | timing | Times the calls that make a stream or the host wait for another stream.
  2.5 2.16 | torch.cuda:Stream | wait_event(self,event) synchronize(self)
  2.5 2.16 | torch.cuda:Event | wait(self,stream) synchronize(self)
  2.5 2.16 | torch:_C | _cuda_synchronize
      2.16 | torch:_C | _accelerator_synchronizeDevice
capture | gpu | Stops our CUDA calls while a graph is captured.
  2.5 2.16 | torch.cuda:CUDAGraph | capture_begin(self)
captured | gpu | Resumes them.
  2.5 2.16 | torch.cuda:CUDAGraph | capture_end(self)
replay | gpu | Counts the optimizer steps in a graph.
  2.5 2.16 | torch.cuda:CUDAGraph | replay(self)
exit | crash | Records how a rank fails (crash.py).
       any | sys: | excepthook exit
       any | os: | _exit
       any | _sitebuiltins:Quitter | __call__
child | crash | Finds how a launcher's child has ended (children.py).
       any | subprocess:Popen | poll wait
       any | multiprocessing.popen_fork:Popen | poll wait
child_exit | crash | Hook. Sees how a child of multiprocessing fails, only in such a child (child_exit.py).
       any | traceback: | print_exc
       any | threading: | _register_atexit
gc | timing | Hook. Times the garbage collector (gc_clock.py).
       any | gc: | callbacks
import | torch | Hook. Applies a patch once its module is imported (imports.py).
       any | sys: | meta_path
"""

CHECKS: dict[str, str] = {}
TARGETS: dict[str, list[tuple[str, str, str]]] = {}
"""By patch: the oldest tested version, the module, and the path of the attribute with its parameters."""

for _line in TABLE.strip().splitlines():
    _first, _second, _third = _line.split(" | ")
    if not _line.startswith(" "):
        CHECKS[_first], _targets = _second, TARGETS.setdefault(_first, [])
    else:
        _module, _owner = _second.split(":")
        _targets += [
            (_first.split()[0], _module, (_owner + "." + each).lstrip(".")) for each in _third.split()
        ]
