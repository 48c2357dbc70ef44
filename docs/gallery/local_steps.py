"""How many local steps should nodes take between averages on a slow link?"""

import matplotlib.pyplot as plt
import pandas as pd

import consim

scenario = {
    "topology": {"family": "complete", "nodes": 4},
    "cluster": {"step_time": "100 ms", "message_size": "100 MB"},  # the costs of a larger model
    "workload": {"dataset": "digits", "model": {"name": "mlp", "hidden": [32]}},
    "algorithm": {"kind": "local_sgd", "exact": True},  # average with an all-reduce
}
training = {
    "workload.partition": {"kind": "dirichlet", "alpha": 0.1},  # non-IID
    "optimizer.learning_rate": 0.3,
    "run": {"epochs": 100, "stop_when": {"train_loss": 0.3}, "evaluate_local_models": "never"},
}
seconds = pd.DataFrame(index=[1, 4, 16, 64], columns=["1 Gbit/s", "100 Gbit/s"], dtype=float)
for period in seconds.index:
    steps = len(consim.run(scenario, set={**training, "algorithm.period": period}, threads=1).steps)
    # The bandwidth doesn't affect synchronous training, so train once and then simulate only the time.
    for bandwidth in seconds.columns:
        timing = {**scenario, "run": {"steps": steps, "timing_only": True}}
        keys = {"algorithm.period": period, "cluster.network.bandwidth": bandwidth}
        seconds.loc[period, bandwidth] = consim.run(timing, set=keys).simulated_seconds

ax = seconds.plot(marker="o", logx=True)
ax.set(xlabel="local steps between averages", ylabel="time to training loss 0.3 [s]", ylim=(0, None))
ax.set_xticks(seconds.index, map(str, seconds.index))
ax.minorticks_off()
plt.savefig("local_steps.svg")
