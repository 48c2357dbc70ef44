"""Every public call, reduction and backend of `torch.distributed` works in a launch, or is rejected by name."""

import datetime
import inspect
import unittest

import torch
import torch.distributed as dist
from environment import launches
from launching import returned
from torch import nn

import consim


def own():
    return torch.tensor([1.0, 2.0]) + 10 * dist.get_rank()


def filled(call, *shape):
    """Returns the tensor that `call` fills, as a list."""
    call(x := torch.zeros(shape))
    return x.tolist()


def changed(call, x=None):
    call(x := own() if x is None else x)
    return x.tolist()


def of_root(value):
    """Returns the argument that only rank 1, the root, passes."""
    return value if dist.get_rank() else None


def message(send, receive):
    return changed(lambda x: receive(x, 0) if dist.get_rank() else send(x, 1))


def objects(call, size=1):
    call(box := [dist.get_rank()] * size)
    return box


def sum_in(group):
    return changed(lambda x: dist.all_reduce(x, group=group))


def swap(x):
    peer = 1 - dist.get_rank()
    for work in dist.batch_isend_irecv([dist.P2POp(dist.isend, own(), peer), dist.P2POp(dist.irecv, x, peer)]):
        work.wait()


def record_comm():
    with dist.record_comm("name"):
        return sum_in(None)


BOTH, SUM = [[1, 2], [11, 12]], [12, 14]

# Each call, and what it gives in rank 1 of two. The values follow from the definitions in PyTorch's documentation.
CALLS = {
    "all_gather": (lambda: filled(lambda x: dist.all_gather(list(x), own()), 2, 2), BOTH),
    "all_gather_coalesced": (
        lambda: filled(lambda x: dist.all_gather_coalesced([[x[0]], [x[1]]], [own()]), 2, 2),
        BOTH,
    ),
    "all_gather_into_tensor": (lambda: filled(lambda x: dist.all_gather_into_tensor(x, own()), 2, 2), BOTH),
    "all_gather_single": (lambda: filled(lambda x: dist.all_gather_single(x, own()), 2, 2), BOTH),
    "all_gather_object": (lambda: objects(lambda box: dist.all_gather_object(box, box[0]), 2), [0, 1]),
    "all_reduce": (lambda: sum_in(None), SUM),
    "all_reduce_coalesced": (lambda: changed(lambda x: dist.all_reduce_coalesced([x])), SUM),
    "all_to_all": (lambda: filled(lambda x: dist.all_to_all(list(x), list(own())), 2), [2, 12]),
    "all_to_all_single": (lambda: filled(lambda x: dist.all_to_all_single(x, own()), 2), [2, 12]),
    "barrier": (lambda: dist.barrier(), None),
    "monitored_barrier": (lambda: dist.monitored_barrier(), None),
    "batch_isend_irecv": (lambda: filled(swap, 2), [1, 2]),
    "broadcast": (lambda: changed(lambda x: dist.broadcast(x, 0)), [1, 2]),
    "broadcast_object_list": (lambda: objects(lambda box: dist.broadcast_object_list(box, 0)), [0]),
    "gather": (lambda: filled(lambda x: dist.gather(own(), of_root(list(x)), 1), 2, 2), BOTH),
    "gather_single": (lambda: filled(lambda x: dist.gather_single(own(), of_root(x), 1), 2, 2), BOTH),
    "gather_into_tensor": (lambda: filled(lambda x: dist.gather_into_tensor(own(), of_root(x), 1), 2, 2), BOTH),
    "gather_object": (lambda: objects(lambda box: dist.gather_object(box[0], of_root(box), 1), 2), [0, 1]),
    "reduce": (lambda: changed(lambda x: dist.reduce(x, 1)), SUM),
    "reduce_scatter": (lambda: filled(lambda x: dist.reduce_scatter(x, list(own().split(1))), 1), [14]),
    "reduce_scatter_single": (lambda: filled(lambda x: dist.reduce_scatter_single(x, own()), 1), [14]),
    "reduce_scatter_tensor": (lambda: filled(lambda x: dist.reduce_scatter_tensor(x, own()), 1), [14]),
    "scatter": (lambda: filled(lambda x: dist.scatter(x, of_root(list(own().split(1))), 1), 1), [12]),
    "scatter_object_list": (lambda: objects(lambda box: dist.scatter_object_list(box, ["a", "b"], 0)), ["b"]),
    **dict.fromkeys(["send", "recv"], (lambda: message(dist.send, dist.recv), [1, 2])),
    **dict.fromkeys(
        ["isend", "irecv"],
        (lambda: message(lambda *a: dist.isend(*a).wait(), lambda *a: dist.irecv(*a).wait()), [1, 2]),
    ),
    **dict.fromkeys(
        ["send_object_list", "recv_object_list"],
        (lambda: objects(lambda box: (dist.send_object_list, dist.recv_object_list)[box[0]](box, 1 - box[0])), [0]),
    ),
    "new_group": (lambda: sum_in(dist.new_group([0, 1], backend="nccl")), SUM),
    "new_subgroups": (lambda: sum_in(dist.new_subgroups(1)[0]), [11, 12]),
    "new_subgroups_by_enumeration": (lambda: sum_in(dist.new_subgroups_by_enumeration([[0], [1]])[0]), [11, 12]),
    "split_group": (lambda: [sum_in(dist.split_group(None, one)) for one in ([[0], [1]], [[0, 1]])], [[11, 12], SUM]),
    "destroy_process_group": (lambda: dist.destroy_process_group(dist.new_group()), None),
    "record_comm": (record_comm, SUM),
    "set_timeout": (lambda: dist.set_timeout(datetime.timedelta(seconds=1)), None),
    "get_backend": (lambda: dist.get_backend(), "gloo"),
    "get_backend_config": (lambda: dist.get_backend_config(), "cpu:gloo,cuda:gloo"),
    "get_rank": (lambda: dist.get_rank(), 1),
    "get_node_local_rank": (lambda: dist.get_node_local_rank(), 1),
    "get_world_size": (lambda: dist.get_world_size(), 2),
    "get_group_rank": (lambda: dist.get_group_rank(dist.group.WORLD, 1), 1),
    "get_global_rank": (lambda: dist.get_global_rank(dist.group.WORLD, 1), 1),
    "get_process_group_ranks": (lambda: dist.get_process_group_ranks(dist.group.WORLD), [0, 1]),
    "get_pg_count": (lambda: dist.get_pg_count() > 0, True),
    **{
        name: (lambda name=name: getattr(dist, name)(), True)
        for name in ("is_initialized", "is_torchelastic_launched", "is_nccl_available", "is_gloo_available")
    },
}
REJECTED = {"shrink_group": lambda: dist.shrink_group([0]), "get_backend_impl": lambda: dist.get_backend_impl()}
# These describe PyTorch's build, apart from the first, which every test calls.
OTHERS = {"init_process_group", "supports_complex", "get_default_backend_for_device", "is_backend_available"}
OTHERS |= {f"is_{name}_available" for name in ("mpi", "ucc", "xccl")}


def outcome(call):
    try:
        return call()
    except Exception as error:
        return f"{type(error).__name__}: {error}"


@launches
class Calls(unittest.TestCase):
    def test_every_public_function_works_or_is_rejected_by_name(self):
        names = [name for name in dist.distributed_c10d.__all__ if inspect.isfunction(getattr(dist, name))]
        self.assertEqual(set(names) - {*CALLS, *REJECTED, *OTHERS}, set())
        if torch.__version__.startswith("2.8."):  # it splits only groups that are bound to a real GPU
            names.remove("split_group")
        calls = {**{name: call for name, (call, _) in CALLS.items()}, **REJECTED}
        found = returned(lambda rank: {name: outcome(calls[name]) for name in names if name in calls}, nodes=2)[1]
        for name, value in found.items():
            with self.subTest(name):
                if name in REJECTED:
                    self.assertRegex(value, f"NotImplementedError: consim launch .* {name}")
                else:
                    self.assertEqual(value, CALLS[name][1])

    def test_every_reduction(self):
        def body(rank):
            kinds = {name: getattr(dist.ReduceOp, name) for name in expected}
            kinds["PREMUL_SUM"] = dist._make_nccl_premul_sum(0.5 + rank)
            inputs = {name: torch.tensor([6 + 6 * rank], dtype=int if name[0] == "B" else float) for name in kinds}
            return {
                name: changed(lambda x, op=op: dist.all_reduce(x, op), inputs[name])[0] for name, op in kinds.items()
            }

        expected = {"SUM": 18, "AVG": 9, "PRODUCT": 72, "MIN": 6, "MAX": 12, "BAND": 4, "BOR": 14, "BXOR": 10}
        expected["PREMUL_SUM"] = 0.5 * 6 + 1.5 * 12
        self.assertEqual(set(dist.ReduceOp.RedOpType.__members__) - {"UNUSED"}, set(expected))
        self.assertEqual(returned(body, nodes=2), [expected] * 2)

    def test_every_backend(self):
        def main():
            found = {}
            for name in names:
                if error := outcome(lambda name=name: dist.init_process_group(name)):
                    found[name] = error
                else:
                    found[name] = str(dist.get_backend()), sum_in(None)
                    dist.destroy_process_group()
            return found

        names = [*(one for one in dist.Backend.backend_list if one != "undefined"), "cpu:gloo,cuda:nccl", "glue"]
        for name, value in consim.launch(main, {"topology": {"nodes": 2}}).summary["return_values"][1].items():
            if name in ("fake", "glue"):
                self.assertIn(f"doesn't simulate the backend {name}", value)
            else:
                self.assertEqual(value, (name, SUM))

    def test_methods_of_a_group_take_single_tensors(self):
        def body(rank):
            group, maximum = dist.group.WORLD, dist.ReduceOp.MAX
            return [
                filled(lambda x: group.allgather(list(x), own()).wait(), 2, 2),
                filled(lambda x: group.gather(list(x), own(), 1).wait(), 2, 2),
                changed(lambda x: group.allreduce(x, op=maximum).wait()),
                changed(lambda x: group.allreduce([x], dist.ReduceOp.MIN).wait()),
                changed(lambda x: group.reduce(x, 1).wait()),
                changed(lambda x: group.broadcast(x, root=0).wait()),
                filled(lambda x: group.scatter(x, list(own().split(1)), 0).wait(), 1),
                filled(lambda x: group.reduce_scatter(x, list(own().split(1)), maximum).wait(), 1),
            ]

        self.assertEqual(returned(body, nodes=2)[1], [BOTH, BOTH, [11, 12], [1, 2], SUM, [1, 2], [2], [12]])

    def test_coalescing_on_a_device_waits_for_all_its_calls(self):
        def body(rank):
            found = []
            for finish in (None, lambda one: one.wait(), lambda one: one.works[0].get_future().wait()):
                first, second, box = own(), own(), torch.zeros(2)
                with dist._coalescing_manager(device=first.device, async_ops=bool(finish)) as manager:
                    dist.irecv(box, 1 - rank), dist.isend(own(), 1 - rank)
                    dist.all_reduce(first), dist.all_reduce(second)
                if finish:
                    finish(manager)
                found.append([first.tolist(), second.tolist(), box.tolist(), sum_in(None)])
            return found

        self.assertEqual(returned(body, nodes=2)[1], [[SUM, SUM, [1, 2], SUM]] * 3)

    def test_a_longer_buffer_and_the_built_in_hooks_of_ddp(self):
        def body(rank):
            model = nn.parallel.DistributedDataParallel(nn.Linear(1, 1, bias=False))
            model._register_builtin_comm_hook(dist.BuiltinCommHookType.FP16_COMPRESS)
            model(torch.tensor([1.0001 + 2 * rank])).backward()  # float16 rounds the fraction away
            received = changed(lambda x: dist.recv(x, 0) if rank else dist.send(own(), 1), torch.full([3], 9.0))
            return model.module.weight.grad.item(), received

        self.assertEqual(returned(body, nodes=2)[1], (2, [1, 2, 9]))

    def test_a_backend_that_the_program_constructs_itself_is_rejected(self):
        for name in filter(vars(dist).get, ("ProcessGroupGloo", "ProcessGroupNCCL")):
            with self.subTest(name), self.assertRaisesRegex(consim.LaunchError, f"consim doesn't simulate a {name}"):
                returned(lambda rank, name=name: getattr(dist, name)(None, 0, 1), nodes=1)  # no store, so no socket

    def test_synchronize_waits_for_the_messages_of_nccl_only(self):
        def body(rank):
            found = []
            for backend in ("nccl", "gloo"):
                group, box = dist.new_group(backend=backend), torch.zeros(2)
                works = [dist.isend(own(), 1 - rank, group), dist.irecv(box, 1 - rank, group)]
                torch.cuda.synchronize()
                found.append(box.tolist())
                for work in works:
                    work.wait()
            return found

        self.assertEqual(returned(body, nodes=2)[1], [[1, 2], [0, 0]])


if __name__ == "__main__":
    unittest.main()
