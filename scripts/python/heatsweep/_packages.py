"""The optional dependencies, which are imported only when they are needed."""

from __future__ import annotations

import importlib
import sys
from typing import Any


def require(package: str, purpose: str) -> Any:
    """Imports a package, or raises an `ImportError` that says how to install it."""
    try:
        return importlib.import_module(package)
    except ModuleNotFoundError as error:
        if error.name != package:
            raise
        raise ImportError(f"heatsweep needs {package} to {purpose}; install it with: pip install {package}") from None


def is_instance(value: object, module: str, name: str) -> bool:
    """Whether a value has a class of an optional package. It cannot have one that has not been imported."""
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


def is_notebook() -> bool:
    ipython = sys.modules.get("IPython")
    return ipython is not None and hasattr(ipython.get_ipython(), "kernel")


def is_data_frame(value: object) -> bool:
    return is_instance(value, "pandas", "DataFrame")
