"""The clusters that are measured. Rates are in Mbit/s, and times in milliseconds."""

from dataclasses import dataclass, replace

WIDTH = 256
METHODS = (
    *("ddp", "ddp-buffers", "ddp-buckets", "local"),
    *("ring", "ring-send-first", "exp", "exp-overlap", "server", "butterfly"),
)


@dataclass(frozen=True)
class Cluster:
    nodes: int = 4
    down: int = 50
    up: int = 50
    latency: float = 0  # one way, between any two hosts
    step: float = 100
    layers: int = 4  # each has 263,168 bytes of parameters
    slow_link: int = 0  # the last node's rate in both directions, if it differs
    slow_start_after_idle: bool = True  # Linux's default
    methods: tuple[str, ...] = METHODS

    @property
    def message_bytes(self) -> int:
        return self.layers * (WIDTH + 1) * WIDTH * 4

    def rates(self, host: int) -> tuple[int, int]:
        """Returns the download and the upload rate. The host after the last node is the server."""
        if self.slow_link and host == self.nodes - 1:
            return self.slow_link, self.slow_link
        return (self.down, self.down) if host == self.nodes else (self.down, self.up)


FAR = Cluster(latency=50)
ORDINARY = {
    "far-8": replace(FAR, nodes=8),
    "far-4": FAR,
    "even": Cluster(layers=8),
    "delay": Cluster(down=20, up=20, latency=25, step=200),
    "upload": Cluster(down=100, up=20, layers=8),
    "upload-delay": Cluster(down=100, up=20, latency=25, layers=8),
    "far-8-tuned": replace(FAR, nodes=8, slow_start_after_idle=False),
    "far-long": replace(FAR, step=1000),
    "far-small": replace(FAR, layers=1),
    "far-large": replace(FAR, step=400, layers=32),
    "slow-link": Cluster(step=200, slow_link=20),
    "far-fast": replace(FAR, nodes=2, down=500, up=500, step=400, layers=64, methods=("ddp", "local", "exp")),
    "sites-6": Cluster(nodes=6, down=80, up=80, latency=35, step=250, layers=6),
    "homes-5": Cluster(nodes=5, down=60, up=15, latency=15, step=300, layers=3),
    "oceans-3": Cluster(nodes=3, down=150, up=150, latency=90, step=600, layers=12),
    "cities-7": Cluster(nodes=7, down=40, up=40, latency=12, step=150, layers=2),
    "homes-4": Cluster(down=120, up=30, latency=40, step=500, layers=5),
    "oceans-5": Cluster(nodes=5, down=100, up=100, latency=75, step=300, layers=7),
    # These were chosen and measured after the model's last change.
    "labs-6": Cluster(nodes=6, down=30, up=30, latency=20, step=200, layers=2),
    "homes-3": Cluster(nodes=3, down=90, up=25, latency=30, step=350, layers=4),
    "coasts-4": Cluster(down=70, up=70, latency=65, step=250, layers=5),
}
# Overlapped gossip with small messages, up to the latency at which its connections stay cold.
CLIFF = Cluster(nodes=8, down=100, up=100, step=50, layers=1, methods=("exp-overlap",))
CLIFFS = {f"cliff-{ms}": replace(CLIFF, latency=ms) for ms in (30, 40, 48, 55, 62, 70, 80, 95)}
CLUSTERS = ORDINARY | CLIFFS
