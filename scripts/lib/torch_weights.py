"""Reads the tensors of PyTorch and safetensors files by name. Requires PyTorch."""

import argparse
import pathlib
import pickle

import torch

# The entries of a checkpoint that contain the weights; others are the state of an optimizer, for example. As in timm, the moving average comes first.
WRAPPERS = ("state_dict_ema", "state_dict", "model_state_dict", "model")


def load(path):
    """Returns the contents of a file, usually a dictionary. Raises ValueError with the reason if it cannot be read."""
    if pathlib.Path(path).suffix == ".safetensors":
        from safetensors.torch import load_file

        return load_file(path)
    # timm stores the options of its training, and allows only their class. PyTorch before 2.4 cannot allow any.
    if hasattr(torch.serialization, "add_safe_globals"):
        torch.serialization.add_safe_globals([argparse.Namespace])
    try:
        return torch.load(path, map_location="cpu", weights_only=True)
    except pickle.UnpicklingError as error:
        raise ValueError(
            "the file contains Python objects, which are not loaded, since they could run any program. Load it in the program that wrote it, "
            "and save only the model's state_dict()"
        ) from error
    except (OSError, RuntimeError, EOFError) as error:
        raise ValueError(str(error).splitlines()[0]) from error


def flattened(value, name=""):
    """Returns the tensors of nested dictionaries, with names that are joined by dots."""
    if isinstance(value, torch.Tensor):
        return {name: value}
    items = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, (list, tuple)) else ()
    return {key: tensor for child, item in items for key, tensor in flattened(item, f"{name}.{child}".strip(".")).items()}


def unwrapped(contents):
    """Returns the part of a checkpoint that contains the weights."""
    if isinstance(contents, dict):
        return next((contents[key] for key in WRAPPERS if isinstance(contents.get(key), dict)), contents)
    return contents


def without_prefix(tensors, expected):
    """Returns the tensors without the prefix, such as `module.`, that precedes the most of the expected names."""
    first = next(iter(expected))
    prefixes = {""} | {name[: -len(first)] for name in tensors if name.endswith("." + first)}
    prefix = max(sorted(prefixes), key=lambda prefix: sum(prefix + name in tensors for name in expected))
    return {name[len(prefix) :]: tensor for name, tensor in tensors.items() if name.startswith(prefix)}
