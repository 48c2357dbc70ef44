"""Real architectures at tiny sizes, with random weights and data. They need a current PyTorch.

``ZOO[name]()`` builds the same case every time and leaves PyTorch's generator as it was. ``ZOO[name](scale)``
multiplies the model's widths by an integer, so that matrix products dominate as they do at real sizes.
"""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional

SAMPLES = 32
CLASSES = 10
VOCABULARY = 64
LENGTH = 16


@dataclasses.dataclass
class Case:
    """A model and its task. The loss of a batch is ``loss(model(inputs), targets)``."""

    model: nn.Module
    loss: Callable[[Any, Tensor], Tensor]
    inputs: Tensor
    targets: Tensor


ZOO: dict[str, Callable[..., Case]] = {}


def _register(build: Callable[[int], Case]) -> Callable[..., Case]:
    @functools.wraps(build)
    def seeded(scale: int = 1) -> Case:
        with torch.random.fork_rng(devices=[]):
            torch.manual_seed(0)
            return build(scale)

    ZOO[build.__name__] = seeded
    return seeded


# Tasks


def cross_entropy(outputs: Any, targets: Tensor) -> Tensor:
    return functional.cross_entropy(getattr(outputs, "logits", outputs), targets)


def token_loss(outputs: Any, targets: Tensor) -> Tensor:
    return functional.cross_entropy(getattr(outputs, "logits", outputs).flatten(0, 1), targets.flatten())


def shifted_token_loss(outputs: Any, targets: Tensor) -> Tensor:
    """Hugging Face's convention for causal models: the labels are the inputs, and the loss shifts them."""
    return token_loss(outputs.logits[:, :-1], targets[:, 1:])


def segmentation_loss(outputs: dict[str, Tensor], targets: Tensor) -> Tensor:
    return functional.cross_entropy(outputs["out"], targets)


def _classifier(model: nn.Module, *shape: int) -> Case:
    return Case(model, cross_entropy, torch.randn(SAMPLES, *shape), torch.randint(CLASSES, (SAMPLES,)))


def _tokens(length: int = LENGTH) -> Tensor:
    return torch.randint(3, VOCABULARY, (SAMPLES, length))  # the first three are special tokens


def _next_token(model: nn.Module) -> Case:
    text = _tokens(LENGTH + 1)
    return Case(model, token_loss, text[:, :-1].clone(), text[:, 1:].clone())


def _causal(model: nn.Module) -> Case:
    text = _tokens()
    return Case(model, shifted_token_loss, text, text.clone())


# torchvision


@_register
def resnet(scale: int) -> Case:
    from torchvision.models.resnet import BasicBlock, ResNet

    model = ResNet(BasicBlock, [1, 1, 1, 1], num_classes=CLASSES)
    return _classifier(_first_two_stages(model, 128), 3, 32, 32)  # wide enough without `scale`


@_register
def resnext(scale: int) -> Case:
    from torchvision.models.resnet import Bottleneck, ResNet

    model = ResNet(Bottleneck, [1, 1, 1, 1], num_classes=CLASSES, groups=4, width_per_group=8 * scale)
    return _classifier(_first_two_stages(model, 512), 3, 32, 32)


def _first_two_stages(model: Any, features: int) -> Any:
    """The widths of torchvision's ResNet are fixed, and its last two stages have millions of parameters."""
    model.layer3, model.layer4, model.fc = nn.Identity(), nn.Identity(), nn.Linear(features, CLASSES)
    return model


@_register
def mobilenet_v2(scale: int) -> Case:
    from torchvision.models import MobileNetV2

    stages = [[1, 8, 1, 1], [4, 16, 2, 2], [4, 24, 1, 2]]
    model = MobileNetV2(CLASSES, width_mult=0.5 * scale, inverted_residual_setting=stages)
    return _classifier(model, 3, 16, 16)


@_register
def shufflenet_v2(scale: int) -> Case:
    from torchvision.models import ShuffleNetV2

    return _classifier(ShuffleNetV2([2, 1, 1], [scale * c for c in (8, 16, 32, 32, 64)], CLASSES), 3, 64, 64)


@_register
def densenet(scale: int) -> Case:
    from torchvision.models import DenseNet

    return _classifier(DenseNet(8 * scale, (2, 2), 16 * scale, bn_size=2, num_classes=CLASSES), 3, 32, 32)


@_register
def vit(scale: int) -> Case:
    from torchvision.models import VisionTransformer

    model = VisionTransformer(16, 4, 2, 2, 32 * scale, 64 * scale, num_classes=CLASSES)
    nn.init.normal_(model.heads.head.weight, std=0.02)  # it starts at zero, which leaves the encoder without gradients
    return _classifier(model, 3, 16, 16)


@_register
def swin(scale: int) -> Case:
    from torchvision.models import SwinTransformer

    return _classifier(SwinTransformer([2, 2], 16 * scale, [2, 1], [2, 2], [4, 4], num_classes=CLASSES), 3, 16, 16)


@_register
def deeplab_v3(scale: int) -> Case:
    from torchvision.models._utils import IntermediateLayerGetter
    from torchvision.models.segmentation.deeplabv3 import ASPP, DeepLabV3
    from torchvision.ops import Conv2dNormActivation

    width = 16 * scale
    stages = nn.Sequential(Conv2dNormActivation(3, width, stride=2), Conv2dNormActivation(width, width, stride=2))
    head = nn.Sequential(ASPP(width, [1, 2], width), nn.Conv2d(width, CLASSES, 1))
    model = DeepLabV3(IntermediateLayerGetter(stages, {"1": "out"}), head)
    return Case(model, segmentation_loss, torch.randn(SAMPLES, 3, 16, 16), torch.randint(CLASSES, (SAMPLES, 16, 16)))


# timm


@_register
def convnext(scale: int) -> Case:
    from timm.models.convnext import ConvNeXt

    widths = tuple(scale * c for c in (8, 16, 24, 32))
    return _classifier(ConvNeXt(num_classes=CLASSES, depths=(1, 1, 1, 1), dims=widths, drop_path_rate=0.1), 3, 32, 32)


@_register
def efficientnet(scale: int) -> Case:
    from timm.models._efficientnet_builder import decode_arch_def
    from timm.models.efficientnet import EfficientNet

    stages = [[f"ds_r1_k3_s1_e1_c{8 * scale}_se0.25"], [f"ir_r2_k5_s2_e4_c{16 * scale}_se0.25"]]
    model = EfficientNet(
        decode_arch_def(stages), CLASSES, num_features=64 * scale, stem_size=8 * scale, act_layer=nn.SiLU, drop_rate=0.2
    )
    return _classifier(model, 3, 16, 16)


@_register
def mlp_mixer(scale: int) -> Case:
    from timm.models.mlp_mixer import MlpMixer

    model = MlpMixer(CLASSES, img_size=16, patch_size=4, num_blocks=2, embed_dim=32 * scale)
    nn.init.normal_(model.head.weight, std=0.02)  # as for the ViT
    return _classifier(model, 3, 16, 16)


@_register
def nfnet(scale: int) -> Case:
    """Weight standardization instead of batch normalization."""
    from timm.models.nfnet import NfCfg, NormFreeNet

    config = NfCfg((1, 1), (32 * scale, 64 * scale), stem_type="3x3", stem_chs=16 * scale, act_layer="gelu")
    return _classifier(NormFreeNet(config, num_classes=CLASSES), 3, 32, 32)


@_register
def poolformer(scale: int) -> Case:
    from timm.models.metaformer import MetaFormer

    return _classifier(MetaFormer(num_classes=CLASSES, depths=(1, 1), dims=(16 * scale, 32 * scale)), 3, 32, 32)


# Hugging Face


def _sizes(scale: int) -> dict[str, Any]:
    special = {"pad_token_id": 0, "bos_token_id": 1, "eos_token_id": 2}
    depth = {"num_hidden_layers": 2, "num_attention_heads": 4, "max_position_embeddings": 64}
    return {"vocab_size": VOCABULARY, "hidden_size": 32 * scale, **special, **depth}


def _llama(scale: int) -> Any:
    from transformers import LlamaConfig, LlamaForCausalLM

    return LlamaForCausalLM(LlamaConfig(intermediate_size=88 * scale, num_key_value_heads=2, **_sizes(scale)))


@_register
def gpt2(scale: int) -> Case:
    from transformers import GPT2Config, GPT2LMHeadModel

    return _causal(GPT2LMHeadModel(GPT2Config(**_sizes(scale))))


@_register
def llama(scale: int) -> Case:
    return _causal(_llama(scale))


@_register
def llama_with_lora(scale: int) -> Case:
    from peft import LoraConfig, get_peft_model

    config = LoraConfig(task_type="CAUSAL_LM", r=4, lora_dropout=0.05, target_modules=["q_proj", "v_proj"])
    return _causal(get_peft_model(_llama(scale), config))


@_register
def mixtral(scale: int) -> Case:
    from transformers import MixtralConfig, MixtralForCausalLM

    config = MixtralConfig(intermediate_size=64 * scale, num_key_value_heads=2, num_local_experts=4, **_sizes(scale))
    return _causal(MixtralForCausalLM(config))


@_register
def bert(scale: int) -> Case:
    from transformers import BertConfig, BertForSequenceClassification

    model = BertForSequenceClassification(
        BertConfig(intermediate_size=128 * scale, num_labels=CLASSES, **_sizes(scale))
    )
    return Case(model, cross_entropy, _tokens(), torch.randint(CLASSES, (SAMPLES,)))


@_register
def masked_roberta(scale: int) -> Case:
    from transformers import RobertaConfig, RobertaForMaskedLM

    text, masked = _tokens(), torch.rand(SAMPLES, LENGTH) < 0.15
    masked[:, 1] = True  # every sample has a target
    model = RobertaForMaskedLM(RobertaConfig(intermediate_size=128 * scale, **_sizes(scale)))
    return Case(model, token_loss, text.masked_fill(masked, 2), text.masked_fill(~masked, -100))


class TeacherForcing(nn.Module):
    """Gives an encoder-decoder model the first half of the tokens as its source and the rest as its decoder's input."""

    def __init__(self, model: nn.Module) -> None:
        super().__init__()
        self.model = model

    def forward(self, tokens: Tensor) -> Any:
        return self.model(tokens[:, :LENGTH], decoder_input_ids=tokens[:, LENGTH:])


def _translation(model: nn.Module) -> Case:
    text = _tokens(LENGTH + 13)
    return Case(TeacherForcing(model), token_loss, text[:, :-1].clone(), text[:, LENGTH + 1 :].clone())


@_register
def t5(scale: int) -> Case:
    from transformers import T5Config, T5ForConditionalGeneration

    widths = {"d_model": 32 * scale, "d_kv": 8 * scale, "d_ff": 64 * scale}
    return _translation(
        T5ForConditionalGeneration(T5Config(vocab_size=VOCABULARY, num_layers=1, num_heads=4, **widths))
    )


# torch.nn


class Translator(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.embedding = nn.Embedding(VOCABULARY, width)
        self.positions = nn.Parameter(0.02 * torch.randn(LENGTH, width))
        self.transformer = nn.Transformer(width, 2, 1, 1, 2 * width, batch_first=True)
        self.head = nn.Linear(width, VOCABULARY)

    def forward(self, source: Tensor, decoder_input_ids: Tensor) -> Tensor:
        source, target = (self.embedding(ids) + self.positions[: ids.shape[1]] for ids in (source, decoder_input_ids))
        mask = nn.Transformer.generate_square_subsequent_mask(target.shape[1]).to(target)
        return self.head(self.transformer(source, target, tgt_mask=mask))


@_register
def transformer(scale: int) -> Case:
    return _translation(Translator(32 * scale))


class Recurrent(nn.Module):
    def __init__(self, layers: nn.RNNBase) -> None:
        super().__init__()
        self.embedding = nn.Embedding(VOCABULARY, layers.input_size)
        self.layers = layers
        self.head = nn.Linear(layers.hidden_size * (1 + layers.bidirectional), VOCABULARY)

    def forward(self, tokens: Tensor) -> Tensor:
        return self.head(self.layers(self.embedding(tokens))[0])


@_register
def lstm(scale: int) -> Case:
    return _next_token(Recurrent(nn.LSTM(32 * scale, 48 * scale, 2, batch_first=True, dropout=0.2)))


@_register
def bidirectional_gru(scale: int) -> Case:
    model = Recurrent(nn.GRU(32 * scale, 24 * scale, batch_first=True, bidirectional=True))
    return Case(model, token_loss, _tokens(), _tokens())


def _convolution(inputs: int, outputs: int) -> nn.Module:
    return nn.Sequential(nn.Conv2d(inputs, outputs, 3, padding=1, bias=False), nn.GroupNorm(4, outputs), nn.ReLU())


class UNet(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.down = nn.ModuleList([_convolution(3, width), _convolution(width, 2 * width)])
        self.middle = _convolution(2 * width, 4 * width)
        self.up = nn.ModuleList(nn.ConvTranspose2d(2 * w, w, 2, stride=2) for w in (2 * width, width))
        self.merge = nn.ModuleList(_convolution(2 * w, w) for w in (2 * width, width))
        self.head = nn.Conv2d(width, CLASSES, 1)

    def forward(self, x: Tensor) -> Tensor:
        skips = []
        for down in self.down:
            skips.append(down(x))
            x = functional.max_pool2d(skips[-1], 2)
        x = self.middle(x)
        for up, merge in zip(self.up, self.merge):
            x = merge(torch.cat([up(x), skips.pop()], 1))
        return self.head(x)


@_register
def unet(scale: int) -> Case:
    return Case(
        UNet(8 * scale), cross_entropy, torch.randn(SAMPLES, 3, 16, 16), torch.randint(CLASSES, (SAMPLES, 16, 16))
    )


@_register
def dcgan_generator(scale: int) -> Case:
    width = 16 * scale
    model = nn.Sequential(
        *(nn.ConvTranspose2d(100, 2 * width, 4, bias=False), nn.BatchNorm2d(2 * width), nn.ReLU(inplace=True)),
        *(nn.ConvTranspose2d(2 * width, width, 4, 2, 1, bias=False), nn.BatchNorm2d(width), nn.ReLU(inplace=True)),
        *(nn.ConvTranspose2d(width, 3, 4, 2, 1), nn.Tanh()),
    )
    return Case(model, functional.mse_loss, torch.randn(SAMPLES, 100, 1, 1), torch.randn(SAMPLES, 3, 16, 16).tanh())


class WaveNet(nn.Module):
    """Gated, dilated, causal convolutions with weight normalization. The logits are N x C x T."""

    def __init__(self, width: int) -> None:
        super().__init__()
        self.embedding = nn.Embedding(VOCABULARY, width)
        weight_norm = nn.utils.parametrizations.weight_norm
        self.layers = nn.ModuleList(weight_norm(nn.Conv1d(width, 2 * width, 2, dilation=2**i)) for i in range(3))
        self.head = nn.Conv1d(width, VOCABULARY, 1)

    def forward(self, tokens: Tensor) -> Tensor:
        x = self.embedding(tokens).transpose(1, 2)
        for i, layer in enumerate(self.layers):
            x = x + functional.glu(layer(functional.pad(x, (2**i, 0))), 1)
        return self.head(x)


@_register
def wavenet(scale: int) -> Case:
    return dataclasses.replace(_next_token(WaveNet(32 * scale)), loss=cross_entropy)


class GraphConvolutions(nn.Module):
    """Classifies signals on one graph, whose normalized adjacency matrix is a sparse buffer."""

    adjacency: Tensor

    def __init__(self, vertices: int, width: int) -> None:
        super().__init__()
        edges = torch.rand(vertices, vertices) < 0.05
        dense = (edges | edges.T | torch.eye(vertices, dtype=torch.bool)).float()
        scale = dense.sum(1).rsqrt()
        self.register_buffer("adjacency", (scale[:, None] * dense * scale).to_sparse())
        self.layers = nn.ModuleList([nn.Linear(8, width), nn.Linear(width, width)])
        self.dropout = nn.Dropout(0.5)
        self.head = nn.Linear(width, CLASSES)

    def forward(self, signals: Tensor) -> Tensor:
        x = signals.transpose(0, 1)
        for layer in self.layers:
            x = layer(x)
            x = self.dropout(torch.sparse.mm(self.adjacency, x.flatten(1)).view_as(x).relu())
        return self.head(x.mean(0))


@_register
def sparse_gcn(scale: int) -> Case:
    return _classifier(GraphConvolutions(24, 32 * scale), 24, 8)


class Recommender(nn.Module):
    """DLRM's outline: bags of embeddings, their pairwise products, and one logit."""

    def __init__(self, width: int) -> None:
        super().__init__()
        self.tables = nn.ModuleList(nn.EmbeddingBag(VOCABULARY, width) for _ in range(4))
        self.top = nn.Sequential(nn.Linear(4 * width + 16, width), nn.PReLU(), nn.Linear(width, 1))

    def forward(self, ids: Tensor) -> Tensor:
        fields = torch.stack([table(bag) for table, bag in zip(self.tables, ids.chunk(4, 1))], 1)
        products = torch.einsum("nfd,ngd->nfg", fields, fields)
        return self.top(torch.cat([fields.flatten(1), products.flatten(1)], 1))


@_register
def dlrm(scale: int) -> Case:
    clicks = torch.randint(2, (SAMPLES, 1)).float()
    return Case(Recommender(32 * scale), functional.binary_cross_entropy_with_logits, _tokens(), clicks)
