"""Runs heatsweep studies, and reads their results as pandas data frames.

    import heatsweep
    study = heatsweep.run("lesions.yaml", "results")    # or heatsweep.load("results")
    print(study.verdict)
    print(study.best.settings)
    study.results.groupby("arm")["test_accuracy"].mean()
"""

from ._configuration import Configuration
from ._program import Error, status
from ._run import Run, run, start
from ._study import Study, load

__all__ = ["Configuration", "Error", "Run", "Study", "load", "run", "start", "status"]
