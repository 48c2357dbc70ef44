"""Ways to obtain a tensor, by where CUDA puts it. stand_in_gpu/cases.py checks them against PyTorch's CUDA code."""

import copy
import io
import pickle

import numpy
import torch
import torch.distributed as dist
from torch import nn
from torch.distributed.tensor import Shard, distribute_tensor
from torch.utils.checkpoint import checkpoint
from torch.utils.data import DataLoader

ON_GPU = """
gpu; gpu[0]; gpu.data; gpu + 1; gpu * torch.tensor(2); gpu.half(); gpu.max(0)[1]; torch.cat([gpu, gpu]); gpu.new_ones(1)
torch.zeros_like(gpu); torch.zeros(1, device=gpu.device); gpu[torch.tensor([0])]; gpu.clone().copy_(host); gpu.new(2)
host.cuda(); host.to(0); host.to(gpu); host.type_as(gpu); host.to("cuda", torch.half); host.to(device=gpu.device)
host.type("torch.cuda.HalfTensor"); host.type(torch.cuda.LongTensor); torch.cuda.FloatTensor([1]); gpu.type(torch.half)
torch.as_tensor(host, device="cuda"); torch.as_tensor(array, device="cuda"); torch.tensor([1], device="cuda")
nn.Linear(2, 2).cuda().weight; nn.Linear(2, 2).to(gpu).bias; nn.BatchNorm1d(2).to(0).running_mean; nn.Parameter(gpu)
nn.Linear(2, 2, device="meta").to_empty(device="cuda").weight; copy.deepcopy(gpu)
by_default(lambda: torch.ones(1)); by_setting(torch.set_default_device, "cuda", None)
by_setting(torch.set_default_tensor_type, torch.cuda.FloatTensor, torch.FloatTensor)
loaded("cuda"); loaded({"cpu": "cuda:0"}); loaded(lambda storage, location: storage.cuda()); torch.vmap(torch.sin)(gpu)
torch.tensor([], device="cuda").set_(torch.UntypedStorage(4, device="cuda")); torch._foreach_add([gpu], 1)[0]
gradient(gpu); in_hook(gpu); in_backward(gpu); saved(gpu); recomputed(gpu); in_bucket(gpu); state(gpu, "exp_avg")
loaded(None, gpu); pickle.loads(pickle.dumps(gpu)); gradient(gpu, torch.Tensor.cpu); torch.tensor(gpu)
torch.as_tensor(gpu); by_default(lambda: torch.tensor([1]))
sharded(); sharded().to_local(); (sharded() + 1).full_tensor()
torch.jit.CompilationUnit("def f(x): return x + 1\\n").f(gpu); torch.func.grad(torch.sum)(gpu)
"""
BEYOND_STAND_IN = "nn.LSTM(2, 2).cuda()(gpu)[1][0]; gpu.to_sparse(); torch.from_dlpack(gpu)"  # it can't run them
ON_HOST = """
host; host + 1; early; early.exp(); torch.zeros(3); torch.Tensor(2); torch.from_numpy(array); torch.get_rng_state()
gpu.cpu(); gpu.cpu() + 1; gpu.to("cpu"); gpu.to(host); gpu.type_as(host); gpu.type(torch.FloatTensor); host.pin_memory()
host.clone().copy_(gpu); torch.zeros_like(gpu, device="cpu"); torch.as_tensor(gpu, device="cpu"); loaded("cpu")
loaded(None); nn.Linear(2, 2).cuda().cpu().weight; next(iter(DataLoader(host, pin_memory=True))); state(gpu, "step")
by_default(lambda: torch.ones(1, device="cpu")); torch.cuda.get_rng_state(); host.view_as(gpu)
loaded("cpu", gpu); loaded({"cuda:0": "cpu"}, gpu); loaded(lambda storage, location: storage, gpu)
gradient(host); in_hook(host); in_backward(host); saved(host); recomputed(host); sharded().to_local().cpu()
gradient(host, torch.Tensor.cuda); gradient(host, lambda x: x.sin().t()[0].to(0, torch.half)); torch.from_dlpack(host)
torch.tensor([gpu[0, 0], gpu[0, 1]]); torch.as_tensor([gpu.sum()])
"""


def by_default(make):
    with torch.device("cuda"):
        return make()


def by_setting(change, on_gpu, on_host):
    change(on_gpu)
    x = torch.ones(1)
    change(on_host)
    return x


def loaded(map_location, x=None):
    torch.save(torch.ones(2) if x is None else x, file := io.BytesIO())
    return torch.load(io.BytesIO(file.getvalue()), map_location)


def gradient(x, move=lambda x: x):
    move(x := x.clone().requires_grad_()).exp().sum().backward()
    return x.grad


def in_hook(x):
    seen, y = [], x.clone().requires_grad_().exp()
    y.register_hook(lambda grad: seen.append(grad.device))
    y.sin().sum().backward()
    return torch.ones(1, device=seen[0])


def in_backward(x):
    class Recorded(torch.autograd.Function):
        forward = staticmethod(lambda ctx, x: x.clone())
        backward = staticmethod(lambda ctx, grad: seen.append(grad * 2) or grad)

    seen = []
    Recorded.apply(x.clone().requires_grad_()).sin().sum().backward()
    return seen[0]


def saved(x):
    seen = []
    with torch.autograd.graph.saved_tensors_hooks(lambda one: seen.append(one.device), lambda packed: None):
        x.clone().requires_grad_().exp()  # which saves its output
    return torch.ones(1, device=seen[0])


def recomputed(x):
    seen = []
    layer = lambda x: seen.append(x.exp().device) or x.exp().sin()  # noqa: E731
    checkpoint(layer, x.clone().requires_grad_(), use_reentrant=False).sum().backward()
    return torch.ones(1, device=seen[1])


def in_bucket(x):
    def hook(state, bucket):
        device = bucket.buffer().device
        future = dist.all_reduce(bucket.buffer(), async_op=True).get_future()
        future = future.then(lambda done: seen.append(torch.ones(1, device=device)) or done.value()[0])
        dist.all_reduce(torch.ones(1, device=device))  # the callback runs within this call
        return future

    seen, model = [], nn.parallel.DistributedDataParallel(nn.Linear(2, 2).to(x.device))
    model.register_comm_hook(None, hook)
    model(x).sum().backward()
    return seen[0]


def state(x, name):
    optimizer = torch.optim.Adam([parameter := nn.Parameter(x.clone())])
    parameter.sum().backward()
    nn.utils.clip_grad_norm_(parameter, 1)
    optimizer.step()
    return optimizer.state[parameter][name]


def sharded():
    return distribute_tensor(torch.ones(2, 2), dist.init_device_mesh("cuda", [1]), [Shard(0)])


def misplaced(on_gpu=ON_GPU + BEYOND_STAND_IN):
    """Returns the expressions whose tensors report the wrong place. It runs as the only rank."""
    dist.init_process_group("nccl")
    names = {**globals(), "copy": copy, "pickle": pickle, "DataLoader": DataLoader}
    names |= {"early": torch.ones(2), "array": numpy.ones(2)}
    names.update(gpu=torch.ones(2, 2, device="cuda"), host=torch.ones(2, 2))
    wrong = []
    for text, expected in ((on_gpu, ("cuda:0", True, False, 0, True)), (ON_HOST, ("cpu", False, True, -1, False))):
        for expression in text.strip().replace("\n", "; ").split("; "):
            x = eval(expression, names)
            found = str(x.device), x.is_cuda, x.is_cpu, x.get_device(), "cuda" in x.type()
            if found != expected or (
                type(x) is torch.Tensor and {"cuda:0" in one for one in (repr(x), str(x))} != {x.is_cuda}
            ):
                wrong.append((expression, found))
            if not x.is_cuda:
                x.detach().numpy()
    return wrong
