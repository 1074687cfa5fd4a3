#!/usr/bin/env bash
# planted.sh BUILD: check.py rejects each kind of broken or untested block.
# Tier: long.
# shellcheck source=/dev/null disable=SC2154,SC2016 # common.sh sets top and scratch; Markdown fences
. "$(dirname "$0")/../common.sh"
build=$1
mkdir "$scratch/docs"

# planted PAGE TEXT EXIT_CODE MESSAGE
planted() {
    printf '%b\n' "$2" >"$scratch/docs/$1.md"
    expect "$3" "$4" "$(dirname "$0")/check.py" "$build" "$scratch"
    rm "$scratch/docs/$1.md"
}

planted tutorial '```sh\ntrue\n```\n```c\nint number;\n```' 0 passed
planted tutorial '1. Nested:\n\n   ```sh\n   true\n   ```' 1 "lines [3] are untested"
planted new '```sh\ntrue\n```\n```go\n```\n\n    indented' 1 "lines [1, 4, 7] are untested"
planted new '```c\nint number = missing;\n```' 1 "do not compile"
planted new '```python\nif\n```' 1 "invalid python"
planted transport '```c\n```\n```c\n```' 1 "for each of its 2 C blocks"
finish
