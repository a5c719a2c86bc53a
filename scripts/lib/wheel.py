#!/usr/bin/env python3
"""Writes a wheel with heatsweep, for scripts/package, and prints its path.

    scripts/lib/wheel.py TREE VERSION PLATFORM DIRECTORY

TREE contains lib/heatsweep, the programs with their libraries, and share, its documentation. PLATFORM is such as manylinux_2_36_x86_64. The
wheel installs the commands of heatsweep and the Python module in scripts/python. The same files give the same wheel.
"""

import base64
import hashlib
import pathlib
import stat
import sys
import zipfile

MODULE = pathlib.Path(__file__).resolve().parent.parent / "python" / "heatsweep"

ENTRY_POINTS = """\
[console_scripts]
heatsweep = heatsweep.__main__:main
heatsweep-export-model = heatsweep.__main__:export_model
heatsweep-pth-to-safetensors = heatsweep.__main__:pth_to_safetensors
"""

METADATA = """\
Metadata-Version: 2.1
Name: heatsweep
Version: {version}
Summary: Train image classifiers with attribution losses and compare them statistically
Requires-Python: >=3.9
Provides-Extra: pandas
Requires-Dist: pandas; extra == "pandas"
Provides-Extra: notebook
Requires-Dist: pandas; extra == "notebook"
Requires-Dist: tqdm; extra == "notebook"
Requires-Dist: ipywidgets; extra == "notebook"
Requires-Dist: matplotlib; extra == "notebook"
Provides-Extra: mlflow
Requires-Dist: pandas; extra == "mlflow"
Requires-Dist: mlflow>=3; extra == "mlflow"
Provides-Extra: wandb
Requires-Dist: pandas; extra == "wandb"
Requires-Dist: wandb>=0.20; extra == "wandb"
Description-Content-Type: text/markdown

`heatsweep run study.yaml` runs a study, and `heatsweep --help` lists all commands. In Python, `heatsweep.run("study.yaml", "output")`
runs one, and `heatsweep.load("output")` returns its results as pandas data frames.
"""


def files_below(folder, pattern="*"):
    """The contents and executable flags of all files below a folder, by relative path."""
    paths = sorted(path for path in folder.rglob(pattern) if path.is_file())
    return {
        path.relative_to(folder).as_posix(): (path.read_bytes(), bool(path.stat().st_mode & stat.S_IXUSR))
        for path in paths
    }


def wheel_files(tree, version, platform):
    """The contents and executable flags of the wheel's files except RECORD, by path."""
    sources = {
        "heatsweep": files_below(MODULE, "*.py") | files_below(MODULE, "py.typed"),
        "heatsweep/program": files_below(tree / "lib/heatsweep"),
        # Installed into the directory `share` of the environment.
        f"heatsweep-{version}.data/data/share": files_below(tree / "share"),
        f"heatsweep-{version}.dist-info": {
            "METADATA": (METADATA.format(version=version).encode(), False),
            "WHEEL": (
                f"Wheel-Version: 1.0\nGenerator: heatsweep\nRoot-Is-Purelib: false\nTag: py3-none-{platform}\n".encode(),
                False,
            ),
            "entry_points.txt": (ENTRY_POINTS.encode(), False),
        },
    }
    return {f"{folder}/{path}": file for folder, files in sources.items() for path, file in files.items()}


def record_line(path, content):
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
    return f"{path},sha256={digest},{len(content)}\n"


def write_wheel(tree, version, platform, directory):
    files = wheel_files(tree, version, platform)
    record = f"heatsweep-{version}.dist-info/RECORD"
    lines = [record_line(path, content) for path, (content, _) in files.items()]
    files[record] = ("".join([*lines, f"{record},,\n"]).encode(), False)
    wheel = directory / f"heatsweep-{version}-py3-none-{platform}.whl"
    with zipfile.ZipFile(wheel, "w", zipfile.ZIP_DEFLATED) as archive:
        for path, (content, is_executable) in files.items():
            # The default date is constant, unlike that of the files.
            entry = zipfile.ZipInfo(path)
            entry.compress_type = zipfile.ZIP_DEFLATED
            entry.external_attr = (stat.S_IFREG | (0o755 if is_executable else 0o644)) << 16
            archive.writestr(entry, content)
    return wheel


if __name__ == "__main__":
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    tree, version, platform, directory = sys.argv[1:]
    print(write_wheel(pathlib.Path(tree), version, platform, pathlib.Path(directory)))
