#!/usr/bin/env python3
"""Writes models of the library transformers, with two images and the tokens that the library computes for them.

    hub_models.py                      tiny models with random weights, into Tests/NetworksTests/Golden
    hub_models.py DIRECTORY NAME...    models of the Hugging Face Hub, such as facebook/dinov2-base

To test the latter, run: HEATSWEEP_TEST_HUB_MODELS=DIRECTORY scripts/test --filter TransformerTests
Requires torch and transformers (4.57 or later).
"""

import sys
from pathlib import Path

import torch
from safetensors.torch import save_file

# The script transformers.py beside this one would hide the library.
del sys.path[0]
# The library imports torchvision if it is installed, although these models do not need it.
sys.modules["torchvision"] = None
import transformers  # noqa: E402

GOLDEN = Path(__file__).resolve().parents[2] / "Tests/NetworksTests/Golden"


def tiny_models():
    """Each has other sizes and options than the defaults, and weights that are neither equal nor very small."""
    sizes = dict(hidden_size=12, num_hidden_layers=2, num_attention_heads=3, patch_size=4, image_size=12)
    dinov2 = transformers.Dinov2Model(transformers.Dinov2Config(**sizes, mlp_ratio=2, layer_norm_eps=0.01))
    options = dict(intermediate_size=20, qkv_bias=False, hidden_act="gelu_new", num_labels=2)
    vit = transformers.ViTForImageClassification(transformers.ViTConfig(**sizes, **options))
    for parameter in [*dinov2.parameters(), *vit.parameters()]:
        parameter.data += torch.empty_like(parameter).uniform_(-0.5, 0.5)
    return {"tiny-dinov2": dinov2, "tiny-vit": vit, "tiny-registers": tiny_registers(sizes)}


def tiny_registers(sizes):
    """Its position embedding has 7 x 7 patches, and shrinks along the rows, where antialiasing matters most."""
    options = {**sizes, "image_size": 28, "mlp_ratio": 2, "num_register_tokens": 3}
    model = transformers.Dinov2WithRegistersModel(transformers.Dinov2WithRegistersConfig(**options))
    for parameter in model.parameters():
        parameter.data += torch.empty_like(parameter).uniform_(-0.5, 0.5)
    return model


def write(model, folder):
    """The images are not square, so that the position embedding is resized."""
    side, patch = min(model.config.image_size, 224), model.config.patch_size
    rows = side // 2 // patch * patch if hasattr(model.config, "num_register_tokens") else side + patch
    images = torch.randn(2, 3, rows, side + 2 * patch)
    options = {"interpolate_pos_encoding": True} if model.config.model_type == "vit" else {}
    with torch.no_grad():
        tokens = model.eval().base_model(images, **options).last_hidden_state
    model.save_pretrained(folder)
    save_file({"images": images.permute(0, 2, 3, 1).contiguous(), "tokens": tokens}, folder / "expected.safetensors")


torch.manual_seed(1)
if len(sys.argv) > 2:
    for name in sys.argv[2:]:
        write(transformers.AutoModel.from_pretrained(name), Path(sys.argv[1], name.split("/")[-1]))
else:
    for name, model in tiny_models().items():
        write(model, GOLDEN / name)
