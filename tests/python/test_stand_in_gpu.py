"""Runs and launches on a machine with a GPU. stand_in_gpu/ puts a stand-in runtime under PyTorch's real CUDA code."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

import torch

FOLDER = pathlib.Path(__file__).with_name("stand_in_gpu")


@unittest.skipUnless((torch.version.cuda or "").startswith("13."), "needs a current PyTorch")
class StandInGpu(unittest.TestCase):
    def check(self, *cases, program="cases.py", gpus=1):
        with tempfile.TemporaryDirectory() as folder:
            library = os.path.join(folder, "libcuda.so.1")
            subprocess.run(["cc", "-shared", "-fPIC", FOLDER / "runtime.c", "-o", library], check=True)
            os.symlink(library, os.path.join(folder, "libnvidia-ml.so.1"))
            environment = {**os.environ, "PRETEND_GPUS": str(gpus), "LD_PRELOAD": library, "LD_LIBRARY_PATH": folder}
            environment["PYTHONPATH"] = os.pathsep.join([str(FOLDER), str(FOLDER.parent), *sys.path])
            environment.pop("CUDA_VISIBLE_DEVICES", None)
            words = [sys.executable, "-B", FOLDER / program, *cases]
            done = subprocess.run(words, cwd=folder, env=environment, capture_output=True, text=True, timeout=900)
        outcomes = re.findall(r"(?m)^\w+ (?:passed|failed)$", done.stdout)
        self.assertEqual(outcomes, [f"{name} passed" for name in cases], done.stderr)

    def test_launched_programs_find_the_same_machine_as_without_a_gpu(self):
        self.check(
            "spawn_after_asking_for_the_gpu",
            "ranks_share_the_gpu_and_events_are_simulated",
            "autocast_is_the_same_without_the_gpu",
            "launch_after_is_available",
        )

    def test_pytorch_finds_the_same_machine_and_tensors_as_without_a_gpu(self):
        self.check("tensors_are_where_they_are_without_the_gpu", "hybrid_shard_spans_the_simulated_server")

    def test_threads_take_turns_with_the_thread_of_autograd(self):
        self.check("a_hook_hands_its_gradients_to_a_thread")

    def test_a_function_may_bring_and_return_cuda_tensors(self):
        self.check("launch_after_cuda_was_used")

    def test_the_examples_of_the_readme_and_the_tutorials(self):
        self.check("examples_run_one_after_the_other")

    def test_runs_and_sweeps(self):
        self.check(
            "a_run_keeps_the_callers_seed_and_settings",
            "attention_is_deterministic",
            "time_does_not_depend_on_the_device",
            "optimizers_that_need_the_gpu",
            "sweeps_run_in_forked_pools",
        )

    def test_runs_batches_and_launches_get_their_gpus(self):
        self.check(
            "the_gpu_is_current_in_all_user_code",
            "auto_works_after_another_library",
            "auto_says_why_it_uses_the_cpu",
            "auto_skips_gpus_without_kernels",
            "auto_uses_the_cpu_if_no_gpu_has_kernels",
            "the_default_device_is_the_models",
            "a_batch_runs_one_job_per_visible_gpu",
            "ranks_spread_over_the_gpus",
            program="several_gpus.py",
            gpus=3,
        )

    def test_other_ways_to_get_a_gpu(self):
        self.check(
            "plain_cuda_is_the_callers_gpu",
            "planning_and_evaluation_use_only_the_named_gpu",
            "workers_take_a_free_gpu",
            "threads_take_a_free_gpu",
            "a_sweep_without_an_executor_mentions_idle_gpus",
            "a_forked_worker_says_why_it_uses_the_cpu",
            "a_batch_says_why_it_uses_the_cpu",
            "a_batch_on_one_gpu_runs_one_job",
            "a_batch_gives_each_script_one_gpu",
            "spawned_ranks_spread_over_the_gpus",
            "ranks_that_would_fill_a_gpu_use_the_cpu",
            "launch_works_after_another_library",
            program="several_gpus.py",
            gpus=3,
        )

    def test_transfers_and_waits_are_those_of_the_manual(self):
        self.check(
            "a_step_waits_once_or_twice",
            "frozen_weights_are_held_once",
            "a_lack_of_memory_ends_the_run_at_once",
            "perplexity_is_deterministic",
            "settings_are_cheap_and_as_before_afterwards",
            program="transfer_cases.py",
        )

    def test_waits_do_not_grow_with_nodes_or_batches(self):
        self.check(
            "waits_do_not_grow_with_the_nodes",
            "evaluations_upload_the_model_once_and_wait_once",
            "transfers_are_the_batches",
            program="transfer_cases.py",
        )

    def test_work_that_does_not_wait_has_the_results_of_the_cpu(self):
        self.check(
            "writes_to_frozen_weights_stay_on_their_node",
            "callbacks_may_change_the_callers_frozen_weights",
            "a_rule_may_not_change_what_it_reads",
            "an_evaluation_can_be_interrupted",
            "wrong_guesses_change_no_evaluation",
            "training_equals_that_on_the_cpu",
            program="transfer_cases.py",
        )

    def test_the_generators_of_all_gpus_are_as_before(self):
        self.check("seeds_are_as_before_afterwards", program="transfer_cases.py", gpus=2)


class OnlyTheDriver(unittest.TestCase):
    def test_the_command_says_why_it_leaves_the_gpu_unused(self):
        """NVML finds a GPU, but LibTorch lacks CUDA or finds no driver."""
        with tempfile.TemporaryDirectory() as folder:
            library = os.path.join(folder, "libnvidia-ml.so.1")
            subprocess.run(["cc", "-shared", "-fPIC", FOLDER / "runtime.c", "-o", library], check=True)
            pathlib.Path(folder, "run.toml").write_text(
                'topology = { family = "ring", nodes = 3 }\nrun.steps = 1\n'
                'workload = { dataset = "digits", model = "mlp" }\n'
            )
            words = [os.environ["CONSIM_PROGRAM"], "run", "run.toml", "-o", "run.h5", "--overwrite"]
            for visible, has_note in (("9", True), ("", False)):
                added = {"PRETEND_GPUS": "1", "LD_LIBRARY_PATH": folder, "CUDA_VISIBLE_DEVICES": visible}
                done = subprocess.run(words, cwd=folder, env=os.environ | added, capture_output=True, text=True)
                self.assertEqual((done.returncode, "the machine has a GPU" in done.stderr), (0, has_note), done.stderr)


if __name__ == "__main__":
    unittest.main()
