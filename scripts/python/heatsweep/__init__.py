"""Runs heatsweep studies, and reads their results as pandas data frames.

    import heatsweep
    study = heatsweep.run("lesions.yaml", "results")    # or a dictionary; or heatsweep.load("results")
    print(study.verdict)
    print(study.best.settings)
    study.results.groupby("arm")["test_accuracy"].mean()
"""

from ._check import Check, check
from ._commands import Error, status
from ._configuration import Configuration
from ._run import Run, run, start
from ._study import Study, load

__all__ = ["Check", "Configuration", "Error", "Run", "Study", "check", "load", "run", "start", "status"]
