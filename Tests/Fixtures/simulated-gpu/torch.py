"""What heatsweep asks of PyTorch's Python package, with simulated GPUs (see `gpu.cpp`).

Importing PyTorch itself would take seconds. HEATSWEEP_DEVICES is the directory with the device files of the GPUs, and
SIMULATED_DRIVER the version of a driver that is too old. SIMULATED_BFLOAT16 lists the GPUs that have bfloat16 in
hardware, such as `0,2`. The others emulate it.
"""

import array
import contextlib
import ctypes
import os
import types

__version__ = "2.13.0+cu132"
devices = os.environ["HEATSWEEP_DEVICES"]

# As after `pip install --user`, NVIDIA's libraries are in a folder where the loader does not look.
ctypes.CDLL(os.path.join(os.path.dirname(os.path.realpath(__file__)), "nvidia/libsimulated_cudart.so"))


class Device:
    type = "cuda"


class accelerator:
    current_accelerator = Device

    def device_count():
        return sum(name.startswith("nvidia") for name in os.listdir(devices))


def state(index):
    """The first members of `SharedState` in `gpu.cpp`: memory size, lifetime and number of operators."""
    with open(f"{devices}/nvidia{index}", "rb") as file:
        return array.array("q", file.read(24).ljust(24, b"\0"))


def ones(size, device):
    if driver := os.environ.get("SIMULATED_DRIVER"):
        raise RuntimeError(f"The NVIDIA driver on your system is too old (found version {driver}). Please update it")
    _, lifetime, operators = state(int(device.partition(":")[2]))
    if 0 < lifetime <= operators:
        raise RuntimeError("CUDA error: unspecified launch failure")
    return types.SimpleNamespace(add=lambda other: types.SimpleNamespace(item=lambda: 2))


class Module:
    current = 0

    @contextlib.contextmanager
    def device(index):
        previous, Module.current = Module.current, index
        yield
        Module.current = previous

    def is_bf16_supported(including_emulation=True):
        return including_emulation or str(Module.current) in os.environ.get("SIMULATED_BFLOAT16", "").split(",")

    def mem_get_info(index):
        # More than there is, so that small models can exhaust a GPU that heatsweep considers large enough.
        size = 100 * state(index)[0] or 24_000_000_000
        return size, size

    def get_device_name(index):
        return f"simulated GPU {index}"

    def get_device_properties(index):
        return types.SimpleNamespace(uuid=f"simulated-{index}")


def get_device_module(device):
    return Module
