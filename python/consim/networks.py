"""The built-in models as PyTorch modules. The headers in models/networks/ describe them and cite their sources.

Modules, parameters and initial values match the C++ models, so that each build can resume the other's runs. Only the
text models start from different values. This file depends on nothing but PyTorch."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F
from torch.overrides import handle_torch_function, has_torch_function_unary

PADDING, BEGIN, END = 0, 2, 3  # special tokens


def make(name: str, shape: Sequence[int], outputs: int, **keys: Any) -> nn.Module:
    """Creates a model for samples of the given shape: make("resnet20", (3, 32, 32), 10, width=16, norm="batch").

    `keys` must hold all of the model's keys from docs/scenario.md. Parameters are drawn from PyTorch's generator."""
    if name in _NETWORKS:
        return _NETWORKS[name](shape, outputs, **keys)
    depth = re.fullmatch(r"resnet(\d+)", name)
    if depth is None:
        raise ValueError(f"{name}: no such model; expected one of {', '.join(_NETWORKS)}, or a ResNet such as resnet20")
    return Resnet(shape, outputs, depth=int(depth[1]), **keys)


class Mlp(nn.Module):
    def __init__(self, shape: Sequence[int], outputs: int, hidden: Sequence[int]) -> None:
        super().__init__()
        widths = [math.prod(shape), *hidden]
        self.hidden = nn.Sequential(*(nn.Linear(a, b) for a, b in zip(widths, widths[1:])))
        self.fc = nn.Linear(widths[-1], outputs)

    def forward(self, x: Tensor) -> Tensor:
        x = x.flatten(1)
        for layer in self.hidden:
            x = layer(x).relu_()
        return self.fc(x)


def _output_size(layers: nn.Module, shape: Sequence[int]) -> int:
    with torch.no_grad():
        return layers(torch.zeros(1, *shape)).numel()


# The two LeNets initialize their layers from last to first, as in C++.


class Lenet(nn.Module):
    def __init__(self, shape: Sequence[int], outputs: int) -> None:
        super().__init__()
        padding = 2 if min(shape[1:]) < 32 else 0
        conv2, conv1 = nn.Conv2d(6, 16, 5), nn.Conv2d(shape[0], 6, 5, padding=padding)
        self.features = nn.Sequential(conv1, nn.ReLU(), nn.MaxPool2d(2), conv2, nn.ReLU(), nn.MaxPool2d(2))
        fc3, fc2, fc1 = nn.Linear(84, outputs), nn.Linear(120, 84), nn.Linear(_output_size(self.features, shape), 120)
        self.classifier = nn.Sequential(fc1, nn.ReLU(), fc2, nn.ReLU(), fc3)

    def forward(self, x: Tensor) -> Tensor:
        return self.classifier(self.features(x).flatten(1))


class GnLenet(nn.Module):
    def __init__(self, shape: Sequence[int], outputs: int) -> None:
        super().__init__()
        sizes = ((32, 64), (32, 32), (shape[0], 32))
        conv3, conv2, conv1 = (nn.Conv2d(inputs, outputs, 5, padding=2) for inputs, outputs in sizes)
        self.features = nn.Sequential(
            *(conv1, nn.MaxPool2d(3, 2), nn.GroupNorm(2, 32), nn.ReLU()),
            *(conv2, nn.GroupNorm(2, 32), nn.MaxPool2d(3, 2), nn.ReLU()),
            *(conv3, nn.GroupNorm(2, 64), nn.MaxPool2d(3, 2), nn.ReLU()),
        )
        self.fc = nn.Linear(_output_size(self.features, shape), outputs)

    def forward(self, x: Tensor) -> Tensor:
        return self.fc(self.features(x).flatten(1))


class EvonormS0(nn.Module):
    """Normalization with a built-in activation: y = γ x σ(v x) / sqrt(s² + ε) + β, with ε = 10⁻⁵."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.groups = math.gcd(channels, 8)
        self.weight, self.bias = nn.Parameter(torch.ones(channels)), nn.Parameter(torch.zeros(channels))
        self.v = nn.Parameter(torch.ones(channels))

    def forward(self, x: Tensor) -> Tensor:
        variance = x.reshape(x.shape[0], self.groups, -1).var(2, unbiased=False, keepdim=True)
        swish = (x * torch.sigmoid(self.v.view(-1, 1, 1) * x)).reshape(x.shape[0], self.groups, -1)
        normalised = (swish * torch.rsqrt(variance + 1e-5)).reshape(x.shape)
        return normalised * self.weight.view(-1, 1, 1) + self.bias.view(-1, 1, 1)


def _norm(kind: str, channels: int) -> nn.Module:
    if kind == "batch":
        return nn.BatchNorm2d(channels)
    if kind == "group":
        return nn.GroupNorm(math.gcd(channels, 4), channels)
    return EvonormS0(channels) if kind == "evonorm" else nn.Identity()


def _relu(norm: str) -> nn.Module:
    return nn.Identity() if norm == "evonorm" else nn.ReLU(inplace=True)


def _convolution(inputs: int, outputs: int, side: int, norm: str, stride: int = 1) -> nn.Conv2d:
    layer = nn.Conv2d(inputs, outputs, side, stride, side // 2, bias=norm == "none")
    nn.init.kaiming_normal_(layer.weight, nonlinearity="relu")
    if layer.bias is not None:
        nn.init.zeros_(layer.bias)
    return layer


class Arranged(nn.Module):
    """Converts images to the faster channels-last layout, unless the model uses group normalization.

    models/networks/convolution.h gives the reason."""

    def __init__(self, norm: str) -> None:
        super().__init__()
        self.pixels_together = norm != "group"

    def forward(self, x: Tensor) -> Tensor:
        return x.clone(memory_format=torch.channels_last) if self.pixels_together else x


class Vgg11(nn.Module):
    def __init__(self, shape: Sequence[int], outputs: int, width: int, norm: str) -> None:
        super().__init__()
        layers: list[nn.Module] = []
        channels = shape[0]
        for factor in (1, 0, 2, 0, 4, 4, 0, 8, 8, 0, 8, 8, 0):  # 0: pooling halves the image
            if factor == 0:
                layers.append(nn.MaxPool2d(2))
                continue
            layers += [_convolution(channels, factor * width, 3, norm), _norm(norm, factor * width)]
            layers += [] if norm == "evonorm" else [_relu(norm)]
            channels = factor * width
        self.arranged = Arranged(norm)
        self.features = nn.Sequential(*layers)
        self.fc = nn.Linear(_output_size(self.features, shape), outputs)

    def forward(self, x: Tensor) -> Tensor:
        return self.fc(self.features(self.arranged(x)).flatten(1))


def _shortcut(inputs: int, outputs: int, stride: int, norm: str) -> nn.Sequential:
    """The identity, or a strided convolution where the shape changes."""
    if stride == 1 and inputs == outputs:
        return nn.Sequential()
    return nn.Sequential(_convolution(inputs, outputs, 1, norm, stride), _norm(norm, outputs))


def _arranged_for_projection(x: Tensor) -> Tensor:
    """Makes x contiguous unless its channel count is a multiple of 8; see models/networks/convolution.h."""
    return x if x.shape[1] % 8 == 0 else x.contiguous()


def _mode_fuses_blocks() -> bool:
    """Whether the active TorchFunctionMode computes whole blocks, as that of kernels.py does."""
    return hasattr(torch.overrides._get_current_function_mode(), "fuses_blocks")


class _Block(nn.Module):
    def __init__(self, inputs: int, width: int, stride: int, norm: str) -> None:
        super().__init__()
        self.relu = _relu(norm)
        self.conv1, self.bn1 = _convolution(inputs, width, 3, norm, stride), _norm(norm, width)
        self.conv2, self.bn2 = _convolution(width, width, 3, norm), _norm(norm, width)
        if norm == "none":
            nn.init.zeros_(self.conv2.weight)
        self.shortcut = _shortcut(inputs, width, stride, norm)
        self.is_projected = len(self.shortcut) > 0

    def forward(self, x: Tensor) -> Tensor:
        if has_torch_function_unary(None):  # a mode is active; TorchScript omits such a branch
            if _mode_fuses_blocks():
                return handle_torch_function(_Block.forward, (), self, x)
        y = self.bn2(self.conv2(self.relu(self.bn1(self.conv1(x)))))
        y += self.shortcut(_arranged_for_projection(x)) if self.is_projected else x
        return self.relu(y)


class _Bottleneck(nn.Module):
    """A bottleneck block, whose output has 4 × `width` channels."""

    def __init__(self, inputs: int, width: int, stride: int, norm: str) -> None:
        super().__init__()
        self.relu = _relu(norm)
        self.conv1, self.bn1 = _convolution(inputs, width, 1, norm), _norm(norm, width)
        self.conv2, self.bn2 = _convolution(width, width, 3, norm, stride), _norm(norm, width)
        self.conv3, self.bn3 = _convolution(width, 4 * width, 1, norm), _norm(norm, 4 * width)
        if norm == "none":
            nn.init.zeros_(self.conv3.weight)
        self.shortcut = _shortcut(inputs, 4 * width, stride, norm)
        self.is_projected = len(self.shortcut) > 0

    def forward(self, x: Tensor) -> Tensor:
        y = self.relu(self.bn2(self.conv2(self.relu(self.bn1(self.conv1(x))))))
        y = self.bn3(self.conv3(y))
        y += self.shortcut(_arranged_for_projection(x)) if self.is_projected else x
        return self.relu(y)


# The number of blocks in each stage. Other depths have three stages of (depth − 2)/6 blocks.
_STAGES = {18: (2, 2, 2, 2), 34: (3, 4, 6, 3), 50: (3, 4, 6, 3), 101: (3, 4, 23, 3), 152: (3, 8, 36, 3)}


class Resnet(nn.Module):
    def __init__(self, shape: Sequence[int], outputs: int, depth: int, width: int, norm: str) -> None:
        super().__init__()
        is_large = min(shape[1:]) >= 128
        block, growth = (_Bottleneck, 4) if depth in (50, 101, 152) else (_Block, 1)
        self.arranged, self.relu = Arranged(norm), _relu(norm)
        self.conv1 = _convolution(shape[0], width, 7 if is_large else 3, norm, 2 if is_large else 1)
        self.bn1 = _norm(norm, width)
        self.pool = nn.MaxPool2d(3, 2, 1) if is_large else nn.Identity()
        inputs = width
        for stage, count in enumerate(_STAGES.get(depth, 3 * ((depth - 2) // 6,))):
            blocks = []
            for i in range(count):
                halves = stage > 0 and i == 0
                width *= 2 if halves else 1
                blocks.append(block(inputs, width, 2 if halves else 1, norm))
                inputs = growth * width
            self.add_module(f"layer{stage + 1}", nn.Sequential(*blocks))
        self.fc = nn.Linear(inputs, outputs)

    def forward(self, x: Tensor) -> Tensor:
        x = self.pool(self.relu(self.bn1(self.conv1(self.arranged(x)))))
        for name, stage in self.named_children():
            if name.startswith("layer"):
                x = stage(x)
        return self.fc(x.mean((2, 3)))


def _causal_mask(text: Tensor) -> Tensor:
    return torch.ones(text.shape[1], text.shape[1], dtype=torch.bool, device=text.device).triu(1)


def _position_encodings(length: int, embedding: Tensor) -> Tensor:
    """Returns sinusoidal position encodings: sin and cos of p/10000^(2i/width) in columns 2i and 2i + 1 of row p."""
    columns = torch.arange(embedding.shape[1], dtype=torch.float64)
    odd = columns.remainder(2)
    frequencies = torch.exp((odd - columns) * math.log(1e4) / embedding.shape[1])
    angles = torch.outer(torch.arange(length, dtype=torch.float64), frequencies)
    return torch.where(odd.bool(), angles.cos(), angles.sin()).to(embedding)


def _layers(
    kind: Callable[..., nn.Module], layers: int, width: int, norm: str, **options: Any
) -> Iterator[tuple[str, nn.Module]]:
    """Yields Transformer layers with Glorot initialization, and the final LayerNorm of a pre-norm stack."""
    for i in range(layers):
        layer = kind(width, dim_feedforward=4 * width, batch_first=True, norm_first=norm == "first", **options)
        for module in layer.modules():
            if isinstance(module, nn.Linear):
                nn.init.xavier_uniform_(module.weight)
        yield f"layer{i + 1}", layer
    if norm == "first":
        yield "norm", nn.LayerNorm(width)


class _Stack(nn.Module):
    def __init__(self, layers: Iterator[tuple[str, nn.Module]]) -> None:
        super().__init__()
        for name, layer in layers:
            self.add_module(name, layer)

    def forward(self, x: Tensor, *others: Tensor, **masks: Tensor) -> Tensor:
        for name, layer in self.named_children():
            x = layer(x) if name == "norm" else layer(x, *others, **masks)
        return x


class _CachedAttention:
    """Attention for one new token at a time, with a cache of the earlier keys and values."""

    def __init__(self, attention: Any, source: Tensor | None = None, absent: Tensor | None = None) -> None:
        """Without `source`, this is self-attention. `absent` masks the source's padding."""
        self._attention, self._is_self = attention, source is None
        self._seen = None if source is None else torch.stack([self._heads(source, 1), self._heads(source, 2)])
        self._absent = None if absent is None else absent[:, None, None]

    def _heads(self, x: Tensor, part: int) -> Tensor:
        """Projects x to queries, keys or values (`part` 0, 1 or 2) of shape N × heads × tokens × features."""
        weight, bias = self._attention.in_proj_weight.chunk(3)[part], self._attention.in_proj_bias.chunk(3)[part]
        return F.linear(x, weight, bias).view(*x.shape[:2], self._attention.num_heads, -1).transpose(1, 2)

    def __call__(self, x: Tensor) -> Tensor:
        if self._is_self:
            new = torch.stack([self._heads(x, 1), self._heads(x, 2)])
            self._seen = new if self._seen is None else torch.cat([self._seen, new], 3)
        assert self._seen is not None
        keys, values = self._seen
        scores = self._heads(x, 0) @ keys.transpose(2, 3) / math.sqrt(keys.shape[3])
        if self._absent is not None:
            scores = scores.masked_fill(self._absent, -math.inf)
        return self._attention.out_proj((scores.softmax(3) @ values).reshape(x.shape))


def _decoding(layer: Any, source: Tensor, absent: Tensor) -> Callable[[Tensor], Tensor]:
    """Returns an incremental decoder layer in evaluation mode, which maps the N × 1 × width input of each new token."""
    steps: list[tuple[Callable[[Tensor], Tensor], nn.Module]] = [
        (_CachedAttention(layer.self_attn), layer.norm1),
        (_CachedAttention(layer.multihead_attn, source, absent), layer.norm2),
        (lambda x: layer.linear2(layer.linear1(x).relu()), layer.norm3),
    ]

    def decode(x: Tensor) -> Tensor:
        for step, norm in steps:
            x = x + step(norm(x)) if layer.norm_first else norm(x + step(x))
        return x

    return decode


class Transformer(nn.Module):
    """An encoder–decoder that maps N × 2 × T tokens (source and target) to N × T × vocabulary logits."""

    def __init__(
        self,
        shape: Sequence[int],
        outputs: int,
        width: int,
        layers: int,
        heads: int,
        dropout: float,
        norm: str,
    ) -> None:
        super().__init__()
        self.longest = shape[-1]
        self.embedding = nn.Embedding(outputs, width)
        options = {"nhead": heads, "dropout": dropout}
        self.encoder = _Stack(_layers(nn.TransformerEncoderLayer, layers, width, norm, **options))
        self.decoder = _Stack(_layers(nn.TransformerDecoderLayer, layers, width, norm, **options))
        self.dropout = nn.Dropout(dropout)
        nn.init.normal_(self.embedding.weight, 0, 1 / math.sqrt(width))

    def embed(self, tokens: Tensor) -> Tensor:
        embedding = self.embedding.weight
        return self.dropout(
            self.embedding(tokens) * math.sqrt(embedding.shape[1]) + _position_encodings(tokens.shape[1], embedding)
        )

    def forward(self, pairs: Tensor) -> Tensor:
        source, text = pairs.unbind(1)
        absent = source == PADDING
        states = self.encoder(self.embed(source), src_key_padding_mask=absent)
        masks = {"tgt_mask": _causal_mask(text), "memory_key_padding_mask": absent}
        return self.decoder(self.embed(text), states, **masks) @ self.embedding.weight.T

    def translate(self, source: Tensor) -> Tensor:
        """Decodes N × T source tokens greedily, in evaluation mode. Tokens after END in a row are to be ignored."""
        absent, embedding = source == PADDING, self.embedding.weight
        states = self.encoder(self.embed(source), src_key_padding_mask=absent)
        parts = self.decoder.named_children()
        layers = [layer if name == "norm" else _decoding(layer, states, absent) for name, layer in parts]
        text = source.new_full((len(source), 1), BEGIN)
        for position in _position_encodings(self.longest, embedding):
            x = self.embedding(text[:, -1:]) * math.sqrt(embedding.shape[1]) + position
            for layer in layers:
                x = layer(x)
            text = torch.cat([text, (x @ embedding[1:].T).argmax(2) + 1], 1)  # never PADDING
            if (text == END).any(1).all():
                break
        return text[:, 1:]


class Gpt(nn.Module):
    """A decoder-only language model that maps N × T tokens to N × T × vocabulary logits."""

    def __init__(self, shape: Sequence[int], outputs: int, width: int, layers: int, heads: int, dropout: float) -> None:
        super().__init__()
        self.tokens, self.positions = nn.Embedding(outputs, width), nn.Embedding(shape[-1], width)
        self.dropout = nn.Dropout(dropout)
        options = {"nhead": heads, "dropout": dropout, "activation": "gelu"}
        for name, layer in _layers(nn.TransformerEncoderLayer, layers, width, "first", **options):
            self.add_module(name, layer)
        self._draw_weights(last=0.02 / math.sqrt(2 * layers))

    def _draw_weights(self, last: float) -> None:
        """Initializes the weights as GPT-2 does. `last` is the standard deviation of the residual projections."""
        for name, parameter in self.named_parameters():
            if "norm" not in name and name.endswith("weight"):
                ends_step = name.endswith(("out_proj.weight", "linear2.weight"))
                nn.init.normal_(parameter, 0, last if ends_step else 0.02)
            elif "linear" in name:
                nn.init.zeros_(parameter)

    def forward(self, text: Tensor) -> Tensor:
        x = self.dropout(self.tokens(text) + self.positions.weight[: text.shape[1]])
        for name, layer in self.named_children():
            if name.startswith("layer"):
                x = layer(x, src_mask=_causal_mask(text))
        return self.get_submodule("norm")(x) @ self.tokens.weight.T


def _scripted(shape: Sequence[int], outputs: int, file: str, shuffled: bool) -> nn.Module:
    if not hasattr(torch.jit, "load"):
        raise ValueError(f"{file}: PyTorch {torch.__version__} has no TorchScript; pass the module as `model`")
    try:
        network = torch.jit.load(file, map_location="cpu").train()
    except RuntimeError as error:
        reason = str(error).splitlines()[0]
        what = "was saved by torch.save" if "constants.pkl" in reason else f"can't be loaded: {reason}"
        raise ValueError(f"{file} {what}; expected a file written by torch.jit.script(model).save(…)") from None
    first: dict[Any, Tensor] = {}  # tied parameters are loaded as different tensors in the same memory
    for module in network.modules():
        for name, parameter in list(module.named_parameters(recurse=False)):
            setattr(module, name, first.setdefault((parameter.data_ptr(), parameter.shape), parameter))
    for parameter in network.parameters():
        if shuffled and parameter.requires_grad:
            parameter.data.copy_(parameter.data.flatten()[torch.randperm(parameter.numel())].view_as(parameter))
    return network


_NETWORKS: dict[str, Callable[..., nn.Module]] = {
    "mlp": Mlp,
    "lenet": Lenet,
    "gn_lenet": GnLenet,
    "vgg11": Vgg11,
    "transformer": Transformer,
    "gpt": Gpt,
    "torchscript": _scripted,
}
