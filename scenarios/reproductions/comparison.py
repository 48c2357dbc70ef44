"""The command line that the scripts of this folder share. It prints published values beside those of consim."""

import argparse
import pathlib
import statistics
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple


class Row(NamedTuple):
    name: str
    published: str
    keys: Mapping[str, Any]  # the row's settings


Measure = Callable[[Row, int, pathlib.Path], float]  # takes the seed, and a folder for the row's results


def compare(title: str, rows: Sequence[Row], measure: Measure, seeds: Sequence[int]) -> None:
    """Measures each row with each seed, and prints the mean and the sample standard deviation."""
    parser = argparse.ArgumentParser(description=title, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("-o", "--output-dir", type=pathlib.Path, default=pathlib.Path("results/reproductions"))
    parser.add_argument("--seeds", type=int, nargs="+", default=seeds)
    parser.add_argument("--only", default="", metavar="TEXT", help="run only the rows whose name contains this text")
    options = parser.parse_args()
    chosen = [row for row in rows if options.only in row.name]
    if not chosen:
        parser.error(f"--only matches none of {', '.join(row.name for row in rows)}")
    width = max(len(row.name) for row in chosen)
    print(f"{'':{width}}  {'published':>12}  {'consim':>12}")
    for row in chosen:
        folder = options.output_dir / pathlib.Path(parser.prog).stem / row.name
        values = [measure(row, seed, folder) for seed in options.seeds]
        ours = f"{values[0]:.4g}"
        if len(values) > 1:
            ours = f"{statistics.mean(values):.2f} ± {statistics.stdev(values):.2f}"
        print(f"{row.name:{width}}  {row.published:>12}  {ours:>12}", flush=True)
