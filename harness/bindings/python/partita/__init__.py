"""Partita for Python: write a model, a check or a workload, and use it in a test. The manual is docs/systems/scripts.md."""

from .command import NotValid, Result, check, run
from .history import Call, History
from .promises import AtLeastOnce, AtMostOnce, Promises, SumKept, Unique
from .script import AnyOf, Check, Model, Op, Refused, Report, Workload, serve

__all__ = [
    "AnyOf",
    "AtLeastOnce",
    "AtMostOnce",
    "Call",
    "Check",
    "History",
    "Model",
    "NotValid",
    "Op",
    "Promises",
    "Refused",
    "Report",
    "Result",
    "SumKept",
    "Unique",
    "Workload",
    "check",
    "run",
    "serve",
]
