#!/usr/bin/python3
"""check.py BUILD [ROOT]: every code block of the manual is tested, or is counted in `untested`.

A block is tested by the first of these that applies:

  - It is a step (tests/integration/walkthrough.py) of a page that a test in BUILD runs.
  - TESTED_ELSEWHERE names its test.
  - It is C, and is compiled together with the page's other C blocks. If they are fragments,
    FOLDER-PAGE.c.in in this directory supplies their context, with one @BLOCK@ for each.
  - SYNTAX_CHECKS has a parser for its language.

Exit codes: 0 passed, 1 failed.
"""
import ast
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import yaml
from markdown_it import MarkdownIt
from markdown_it.token import Token

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "integration"))
import walkthrough  # noqa: E402

# docs/reference is left out, because it is generated from the code.
PAGES = ("README.md", "SECURITY.md", "docs/*.md", "docs/operating/*.md", "docs/benchmarking/*.md",
         "docs/replication/*.md", "docs/internals/*.md", "replication/servers/*/*.md",
         "examples/**/*.md", "replication/examples/**/*.md", "bindings/*/README.md")
NOT_CODE = ("console", "mermaid", "text")
TESTED_ELSEWHERE = {
    ("README.md", "c"): "tests/checks/readme.sh",
    ("README.md", "sh"): "tests/checks/readme.sh",
    ("bindings/rust/README.md", "rust,no_run"): "tests/checks/rust.sh",
    ("docs/operating/daemon.md", "sh host1"): "tests/integration/readme.sh",
    ("docs/operating/daemon.md", "sh host2"): "tests/integration/readme.sh",
}
SYNTAX_CHECKS = {
    "bash": lambda code: subprocess.run(["bash", "-n"], input=code, text=True, check=True),
    "python": ast.parse,
    "yaml": yaml.safe_load,
}
COMPILER = ["gcc", "-std=gnu11", "-Wall", "-Wextra", "-Wpedantic", "-Wconversion", "-Wshadow",
            "-Werror", f"-I{HERE.parents[2]}/include", "-fsyntax-only", "-xc", "-"]


def line_of(block: Token) -> int:
    return block.map[0] + 1


def check_c(page: str, blocks: list[Token]) -> Iterator[str]:
    name = page.removeprefix("docs/").removesuffix(".md").replace("/", "-")
    context = HERE / f"{name}.c.in"
    source = context.read_text() if context.exists() else "@BLOCK@" * len(blocks)
    if source.count("@BLOCK@") != len(blocks):
        yield f"{page}: {context} needs one @BLOCK@ for each of its {len(blocks)} C blocks"
        return
    for block in blocks:
        code = f'\n#line {line_of(block) + 1} "{page}"\n{block.content}'
        source = source.replace("@BLOCK@", code, 1)
    if blocks and subprocess.run(COMPILER, input=source, text=True).returncode != 0:
        yield f"{page}: its C blocks do not compile. Fragments get their context from {context}"


def check_page(page: str, text: str, is_run: bool, untested_count: int) -> Iterator[str]:
    step_lines = {step.line for step in walkthrough.steps(text)} if is_run else set()
    c_blocks, untested_lines = [], []
    for block in MarkdownIt().parse(text):
        if block.type not in ("fence", "code_block") or block.info in NOT_CODE:
            continue
        if line_of(block) in step_lines or (page, block.info) in TESTED_ELSEWHERE:
            continue
        if block.info == "c":
            c_blocks.append(block)
        elif block.info in SYNTAX_CHECKS:
            try:
                SYNTAX_CHECKS[block.info](block.content)
            except (SyntaxError, yaml.YAMLError, subprocess.CalledProcessError) as error:
                yield f"{page}:{line_of(block)}: invalid {block.info}: {error}"
        else:
            untested_lines.append(line_of(block))
    yield from check_c(page, c_blocks)
    if len(untested_lines) != untested_count:
        yield (f"{page}: the blocks at lines {untested_lines} are untested, but {HERE}/untested "
               f"expects {untested_count}. Test a new block (docs/internals/testing.md), "
               "or update the count")


def main() -> int:
    root = Path(sys.argv[2]) if len(sys.argv) > 2 else HERE.parents[2]
    run_pages = re.findall(r"/page\.py;([^;\n]+)", Path(sys.argv[1], "tests.list").read_text())
    counts = dict(re.findall(r"^(\S+\.md) +(\d+) +\S", (HERE / "untested").read_text(), re.M))
    problems: list[str] = []
    for path in sorted(path for pattern in PAGES for path in root.glob(pattern)):
        page = str(path.relative_to(root))
        problems += check_page(page, path.read_text(), page in run_pages, int(counts.get(page, 0)))
    print("\n".join(problems) or "passed")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
