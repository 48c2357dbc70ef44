"""Fine-tunes all 124 million parameters of GPT-2 on this manual, by DiLoCo with AdamW for two outer steps.

    PYTHONPATH=build/release/python python3 bench/gpt2.py gpt2.h5 [--nodes 12 --scratch FOLDER]

It resumes the output if that exists. Memory is the peak resident size of the whole process, which includes the cached
part of a scratch file; limit it with a cgroup. Needs transformers, which downloads the model.
"""

from __future__ import annotations

import argparse
import pathlib
import time
from typing import Any

import torch
from memory import ADAMW, DILOCO, PERIOD, next_token_loss, status

import consim

MODEL = "openai-community/gpt2"


def main() -> None:
    from transformers import AutoModelForCausalLM, AutoTokenizer

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("output")
    parser.add_argument("--nodes", type=int, default=4)
    parser.add_argument("--scratch", help="a folder for the nodes' state; the run then saves a checkpoint halfway")
    options = parser.parse_args()

    text = "".join(page.read_text() for page in sorted((pathlib.Path(__file__).parents[1] / "docs").glob("*.md")))
    ids = torch.tensor(AutoTokenizer.from_pretrained(MODEL)(text, verbose=False)["input_ids"])
    tokens = ids.unfold(0, 65, 65)[torch.randperm(len(ids) // 65, generator=torch.Generator().manual_seed(0))]
    run: dict[str, Any] = {"steps": 2 * PERIOD, "record_every_steps": PERIOD, "measure": "recorded"}
    run |= {"train_samples_evaluated": 0, "evaluation_batch_size": 2}
    if options.scratch:
        run |= {"scratch": options.scratch, "checkpoint_every_steps": PERIOD}
    scenario = {
        "topology": {"family": "complete", "nodes": options.nodes},
        "workload": {"batch_size": 2, "threads_per_gradient": 2},
        "algorithm": DILOCO,
        "optimizer": ADAMW | {"learning_rate": 1e-4},
        "run": run,
    }
    task: dict[str, Any] = {"model": AutoModelForCausalLM.from_pretrained(MODEL, use_cache=False), "threads": 2}
    task |= {"train": (tokens[16:, :-1], tokens[16:, 1:]), "test": (tokens[:16, :-1], tokens[:16, 1:])}
    begin = time.perf_counter()
    result = consim.run(scenario, loss=next_token_loss, **task, output=options.output, resume=True, version="1")
    first, last = result.evaluations.test_loss.iloc[[0, -1]]
    print(f"{time.perf_counter() - begin:.0f} s, {status('VmHWM') / 1e9:.1f} GB; test loss {first:.3f} to {last:.3f}")
    print(f"trajectory hash {result.summary['trajectory_hash']}")


if __name__ == "__main__":
    main()
