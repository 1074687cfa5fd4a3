"""Reads the steps of a walkthrough from a page of the manual, for page.py and check_code_blocks.

A step is a fenced block at the left margin. The words just before a block of code name its file:

    sh                                          commands
    text                                        the output of the commands before it
    c, ini    after "as `FILE`:"                a new file
    c         after "above `NAME` in `FILE`:"   goes before the function NAME and its comment
    diff      after "in `FILE`:"                edits, each of which starts with a line "@@ remark"
"""
import re
from typing import NamedTuple, Optional

BLOCK = re.compile(r"(?:(?:above\s`(\w+)`\s)?\b(as|in)\s`([\w.]+)`:\s+)?^```(\w+)\n(.*?)^```$",
                   re.MULTILINE | re.DOTALL)


class Step(NamedTuple):
    line: int
    kind: str
    content: str
    file: Optional[str]
    function: Optional[str]


def steps(text: str) -> list[Step]:
    found = []
    for match in BLOCK.finditer(text):
        function, preposition, file, kind, content = match.groups()
        line = text.count("\n", 0, match.start(4)) + 1
        creates = kind in ("c", "ini") and preposition == "as"
        edits = (kind == "c" and function) or (kind == "diff" and file)
        if creates or edits:
            found.append(Step(line, kind, content, file, function))
        elif kind in ("sh", "text"):
            found.append(Step(line, kind, content, None, None))
    return found


def edit(source: str, step: Step) -> str:
    """Returns the step's file after the step. Raises ValueError if the step does not fit it."""
    if step.kind == "diff":
        for hunk in filter(None, re.split(r"^@@.*\n", step.content, flags=re.MULTILINE)):
            old, new = ("".join(line[1:] + "\n" for line in hunk.splitlines() if line[:1] != sign)
                        for sign in "+-")
            if source.count(old) != 1:
                raise ValueError(f"{step.file} does not have these lines exactly once:\n{old}")
            source = source.replace(old, new)
        return source
    if step.function:
        match = re.search(rf"^(?:[/ ]\*.*\n)*\w.*\b{step.function}\(", source, re.MULTILINE)
        if not match:
            raise ValueError(f"{step.file} has no function {step.function}")
        return source[:match.start()] + step.content + "\n" + source[match.start():]
    return step.content
