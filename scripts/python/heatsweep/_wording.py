"""The messages of the program in the terms of Python."""

from __future__ import annotations

import functools
import json
import keyword
import re
import shlex
import subprocess
from collections.abc import Iterable, Mapping

from ._program import option_name, program

# A shell command up to the end of its clause, or an option with the word that may be its value.
COMMAND_OR_OPTION = re.compile(
    r"""(?P<open>[`']?)(?<![\w./-])(?:
        (?:/\S*/)?heatsweep\ (?P<command>[a-z]+)
        (?P<words>(?:\ '[^'\n]*'(?:\\''[^'\n]*')*(?!\w)|\ [^\s`'"”\\]*[^\s`'"”\\.,;:)]|\ \.(?!\S))*)
        | (?P<option>--[a-z][a-z-]*)(?:\ (?P<value><[\w-]+>|[A-Z_]{2,}\b|[\w.-]*\w(?=[.,;:`']?$|[.,;:`']\s)))?
    )(?P<close>[`']?)""",
    re.VERBOSE | re.MULTILINE)

# A word of a shell command, with its quotation marks.
WORD = re.compile(r"(?:'[^']*'|\\.|[^ '\\])+")

# The words that stand for a value in a suggested command. A name of the user that is spelled like one is quoted.
PLACEHOLDERS = {
    "DIRECTORY", "NEW_DIRECTORY", "STUDY", "FOLDER", "IMAGES", "ENDPOINT", "ID", "N", "OUTPUT", "PATTERN", "REGISTRY"}

# The lines with which the program answers a wrong command line, after the error.
USAGE = re.compile(r"^(?:Help:  --|Usage: heatsweep ).*?--help' for more information\.\n?", re.MULTILINE | re.DOTALL)

# The phrases about the syntax of the shell, and about commands that Python lacks.
PHRASES = {
    "the arguments after -- are for sbatch, and require": "`sbatch` requires",
    # `ignore="border"` adds this field.
    "remove `region`, or replace": 'omit `region` and `ignore="border"`, or replace',
    "give `predict` or `test` --allow-mismatch": "add `allow_mismatch=True`",
}

# The file to which `predict` has written an image. A row's further image, which is its mask, ends with `m`.
IMAGE_FILE = re.compile(r"\b((?:images|mask)\[\d+\])(m*)\.(?:npy|png|pnm)")

# The commands that Python has too. The first field is their first argument.
CALLS = {
    "run": "heatsweep.run({}, {})",
    "check": "heatsweep.check({}, {})",
    "status": "heatsweep.status({}, {})",
    "predict": "heatsweep.load({}).predict({})",
    "test": "heatsweep.load({}).test({})",
}


class Wording:
    """Rewrites the messages of one command.

    An option of that command becomes its keyword argument, and a suggested command becomes its call. Commands that only
    the shell has, and the options of other programs, stay as they are.

    command    the name of the command
    given      the keyword arguments of the user, which may be misspelled
    arguments  the Python for options that the function does not pass on as they are, such as {"--output": "path"}
    study      the Python for the placeholder STUDY, such as the variable of a dictionary
    names      the names of the values that were written to files, by the paths of these files
    rows       for the files that are tables, the position of the row that begins in each line
    """

    def __init__(self, command: str, given: Iterable[str] = (), arguments: Mapping[str, str] = {}) -> None:
        self.command = command
        self.study = "STUDY"
        self.names: dict[str, str] = {}
        self.rows: dict[str, dict[int, int]] = {}
        self._given = set(map(option_name, given))
        self._arguments = arguments

    def __call__(self, text: str) -> str:
        for shell, python in PHRASES.items():
            text = text.replace(shell, python)
        return self.with_names(COMMAND_OR_OPTION.sub(self._replacement, USAGE.sub("", text)))

    def with_names(self, text: str) -> str:
        """Replaces the paths of the written files, and their lines, by the names of their values."""
        for path, name in self.names.items():
            text = re.sub(re.escape(path) + r"(?:(?::| line )(\d+))?", functools.partial(self._name, path, name), text)
        return IMAGE_FILE.sub(lambda match: f"the mask of {match[1]}" if match[2] else match[1], text)

    def _name(self, path: str, name: str, match: re.Match[str]) -> str:
        row = self.rows.get(path, {}).get(int(match[1] or 0))
        return name if row is None else f"{name}, row {row}"

    def _replacement(self, match: re.Match[str]) -> str:
        python = self._call(match) if match["command"] else self._argument(match)
        return match[0] if python is None else python

    def _call(self, match: re.Match[str]) -> str | None:
        command = match["command"]
        if command not in CALLS or not match["words"]:
            return None
        positional: list[str] = []
        keywords: list[str] = []
        words = iter(WORD.findall(match["words"]))
        for word in words:
            if not word.startswith("-"):
                is_study = word == "STUDY" or self.names.get(unquoted(word)) == "study"
                name = self.study if is_study else self.names.get(unquoted(word))
                positional.append(name or literal(word, may_be_number=False))
            elif word in options_of(command):
                value = literal(next(words, "")) if options_of(command)[word] else True
                keywords.append(f"{argument_name(word)}={value}")
            else:
                return None
        # More words than the command takes are part of the sentence, and its arguments cannot be told from them.
        if len(positional) != (2 if command in ("predict", "test") else 1) or (command == "status" and keywords):
            return None
        # Unlike the command, the function has no default for the output directory.
        if command == "run" and positional == ["FOLDER"] and "--output" not in match["words"]:
            keywords.append("output=NEW_DIRECTORY")
        rest = ", ".join(positional[1:] + keywords)
        call = (CALLS[command] if rest else CALLS[command].replace(", {})", ")")).format(positional[0], rest)
        return match["open"] + call + match["close"]

    def _argument(self, match: re.Match[str]) -> str | None:
        option, value = match["option"], match["value"]
        options = options_of(self.command)
        if option not in options and option not in self._given:
            return None
        # The word after a flag is not its value.
        rest = f" {value}" if value and options.get(option) is False else ""
        if option in self._arguments:
            python = self._arguments[option]
        elif options.get(option) is False:
            python = f"{argument_name(option)}=True"
        elif value and not value.startswith("<"):
            python = f"{argument_name(option)}={literal(value)}"
        else:
            python = argument_name(option)
        if match["open"] and match["open"] == match["close"]:
            return f"`{python}`{rest}"
        return f"{match['open']}`{python}`{rest}{match['close']}"


@functools.lru_cache(maxsize=None)
def options_of(command: str) -> dict[str, bool]:
    """The options in the help of a command, and whether they take a value."""
    text = subprocess.run([program(), command, "--help"], capture_output=True, encoding="utf-8").stdout
    return {option: bool(value) for option, value in re.findall(r"^  (--[a-z-]+)( <)?", text, re.MULTILINE)}


def argument_name(option: str) -> str:
    name = option.removeprefix("--").replace("-", "_")
    return f"{name}_" if keyword.iskeyword(name) else name


def literal(word: str, may_be_number: bool = True) -> str:
    """A word of a shell command as Python. Numbers, and placeholders such as FOLDER, need no quotation marks."""
    is_number = may_be_number and re.fullmatch(r"(0|[1-9]\d*)(\.\d+)?", word)
    return word if is_number or word in PLACEHOLDERS else json.dumps(unquoted(word), ensure_ascii=False)


def quoted(text: str) -> str:
    """A text as a shell word that is no placeholder."""
    return "'" + text.replace("'", "'\\''") + "'"


def unquoted(word: str) -> str:
    return "".join(shlex.split(word))
