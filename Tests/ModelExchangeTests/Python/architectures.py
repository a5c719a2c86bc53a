"""Exports architectures of timm and torchvision with random weights: architectures.py DIRECTORY EXPORTER [NAME...]

EXPORTER is `torchscript` or `dynamo`, PyTorch's two exporters. Writes NAME.onnx, and NAME.safetensors with two images and their logits. The files are
exported with the default call, for one image. Without names, exports all architectures and prints their names as JSON. Other names are those of timm, with
its default settings. A name with a tag, such as resnet18.a1_in1k, has the pretrained weights of the Hugging Face Hub.

With `weights` as EXPORTER, writes no ONNX file. NAME.safetensors then contains the weights, and the features that the classifier pools.
"""

import json
import sys
import warnings

import torch

# PyPI's torchvision has operators for GPUs that cannot be loaded next to a PyTorch for CPUs. No classifier uses them, but the import needs their names.
library = torch.library.Library("torchvision", "FRAGMENT")
for operator in ("nms", "qnms"):
    if not hasattr(torch.ops.torchvision, operator):
        library.define(f"{operator}(Tensor dets, Tensor scores, float iou_threshold) -> Tensor")

import timm  # noqa: E402
import torchvision  # noqa: E402
from safetensors.torch import save_file  # noqa: E402

# Name, image size and settings. Sizes and depths are small, so that an export takes a second.
ARCHITECTURES = {
    "squeezenet1_1": (torchvision.models.squeezenet1_1, 64, {}),
    "densenet": (torchvision.models.DenseNet, 64, {"growth_rate": 8, "block_config": (2, 2), "num_init_features": 16}),
    "shufflenet_v2_x0_5": (torchvision.models.shufflenet_v2_x0_5, 64, {}),
    "mobilenet_v3_small": (torchvision.models.mobilenet_v3_small, 64, {}),
    "googlenet": (torchvision.models.googlenet, 64, {"aux_logits": False, "init_weights": True}),
    "vit": (torchvision.models.VisionTransformer, 32, {
        "patch_size": 8, "num_layers": 2, "num_heads": 2, "hidden_dim": 32, "mlp_dim": 64}),
    "swin": (torchvision.models.SwinTransformer, 32, {
        "patch_size": [4, 4], "embed_dim": 16, "depths": [2, 2], "num_heads": [1, 2], "window_size": [4, 4]}),
    "vit_tiny_patch16_224": ("timm", 64, {"depth": 2, "img_size": 64}),
    "deit_tiny_distilled_patch16_224": ("timm", 64, {"depth": 2, "img_size": 64}),
    "vit_medium_patch16_reg4_gap_256": ("timm", 64, {"depth": 2, "img_size": 64}),
    "swin_tiny_patch4_window7_224": ("timm", 56, {"embed_dim": 24, "depths": (2, 2), "num_heads": (1, 2), "img_size": 56}),
    # Its last blocks have a single token, whose heads are joined to a vector.
    "cait_xxs24_224": ("timm", 32, {
        "depth": 1, "depth_token_only": 1, "img_size": 32, "embed_dim": 16, "num_heads": 2}),
    "edgenext_xx_small": ("timm", 64, {"depths": (1, 1, 1, 1)}),
    "convnext_atto": ("timm", 64, {"depths": (1, 1, 1, 1)}),
    "convnextv2_atto": ("timm", 64, {"depths": (1, 1, 1, 1)}),
    "mobilevit_xxs": ("timm", 64, {}),
    "efficientvit_b0": ("timm", 64, {}),
    "ghostnet_050": ("timm", 64, {}),
    "res2net50_26w_4s": ("timm", 64, {"layers": (1, 1, 1, 1)}),
    "hrnet_w18_small": ("timm", 64, {}),
    "tf_efficientnet_b0": ("timm", 64, {}),
    "nf_resnet26": ("timm", 64, {}),
    "resnetv2_50": ("timm", 64, {"layers": (1, 1, 1, 1)}),
    "levit_128s": ("timm", 224, {}),
    "poolformer_s12": ("timm", 64, {}),
    "mixer_s32_224": ("timm", 64, {"img_size": 64}),
    "resnet18": ("timm", 64, {}),
    "vit_small_patch14_dinov2": ("timm", 42, {"img_size": 42}),
}


def create(name):
    if "." in name:
        model = timm.create_model(name, pretrained=True).eval()
        return model, torch.randn(2, *timm.data.resolve_model_data_config(model)["input_size"])
    constructor, size, settings = ARCHITECTURES.get(name, ("timm", None, {}))
    torch.manual_seed(1)
    if constructor == "timm":
        model = timm.create_model(name, num_classes=3, **settings)
    else:
        is_transformer = isinstance(constructor, type) and name == "vit"
        model = constructor(num_classes=3, **settings, **({"image_size": size} if is_transformer else {}))
    model.eval()
    with torch.no_grad():
        # New networks have many equal and very small weights, which would hide errors. The exporters store equal ones only once.
        for parameter in model.parameters():
            if parameter.max() == parameter.min():
                parameter.add_(torch.empty_like(parameter).uniform_(-0.3, 0.3))
            elif parameter.ndim > 1 and parameter.std() < 0.03:
                torch.nn.init.xavier_uniform_(parameter)
        for module in model.modules():
            if isinstance(module, torch.nn.BatchNorm2d):
                module.running_mean.uniform_(-0.3, 0.3)
                module.running_var.uniform_(0.5, 1.5)
    sizes = [3, size, size] if size else timm.data.resolve_model_data_config(model)["input_size"]
    return model, torch.randn(2, *sizes)


def dinov2_weights(model):
    """Returns the weights of a DINOv2 with the names of the library transformers, and changes the position embedding of the model to one of 37 x 37."""
    state = model.state_dict()
    positions = torch.randn(1, 37, 37, state["cls_token"].shape[-1])
    size = int((state["pos_embed"].shape[1] - 1) ** 0.5)
    resized = torch.nn.functional.interpolate(positions.permute(0, 3, 1, 2), size=(size, size), mode="bicubic")
    model.pos_embed[:, 1:] = resized.flatten(2).transpose(1, 2)
    tensors = {
        "embeddings.cls_token": state["cls_token"],
        "embeddings.position_embeddings": torch.cat([state["pos_embed"][:, :1], positions.flatten(1, 2)], 1),
    }
    for kind in ("weight", "bias"):
        tensors[f"embeddings.patch_embeddings.projection.{kind}"] = state[f"patch_embed.proj.{kind}"]
        tensors[f"layernorm.{kind}"] = state[f"norm.{kind}"]
    for index in range(len(model.blocks)):
        source, target = f"blocks.{index}", f"encoder.layer.{index}"
        for kind in ("weight", "bias"):
            for name, part in zip(("query", "key", "value"), state[f"{source}.attn.qkv.{kind}"].chunk(3)):
                tensors[f"{target}.attention.attention.{name}.{kind}"] = part
            tensors[f"{target}.attention.output.dense.{kind}"] = state[f"{source}.attn.proj.{kind}"]
            for name in ("norm1", "norm2", "mlp.fc1", "mlp.fc2"):
                tensors[f"{target}.{name}.{kind}"] = state[f"{source}.{name}.{kind}"]
        for number in (1, 2):
            tensors[f"{target}.layer_scale{number}.lambda1"] = state[f"{source}.ls{number}.gamma"]
    return {name: tensor.clone() for name, tensor in tensors.items()}


def main(directory, exporter, *names):
    if not names:
        # heatsweep has this architecture, whose images have too few patches for a heatmap loss.
        names = [name for name in ARCHITECTURES if name != "vit_small_patch14_dinov2"]
        print(json.dumps(names))
    for name in names:
        model, images = create(name)
        with torch.no_grad():
            if exporter == "weights":
                # Without the integers of batch normalization, which only training needs.
                tensors = {key: value for key, value in model.state_dict().items() if value.is_floating_point()}
                if "dinov2" in name:
                    tensors = dinov2_weights(model)
                features = model.forward_features(images)
                if features.ndim == 3:
                    # The tokens of the patches as an image.
                    features = features[:, 1:].transpose(1, 2).unflatten(2, [images.shape[2] // 14, -1])
                tensors.update(images=images, features=features.contiguous())
                save_file(tensors, f"{directory}/{name}.safetensors")
                continue
            save_file({"images": images, "logits": model(images)}, f"{directory}/{name}.safetensors")
        torch.onnx.export(model, (images[:1],), f"{directory}/{name}.onnx", dynamo=exporter == "dynamo")


warnings.filterwarnings("ignore")
main(*sys.argv[1:])
