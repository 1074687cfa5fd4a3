#!/usr/bin/env bash
# The C++ header, the Python module and the Rust crate: each runs its example.
# The router of the embedding guide runs too, because it is also compiled against the shared library.
#
# Exit codes: 0 passed, 1 failed, 77 a compiler is missing.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
library=$(dirname "${HENGE_BIN:?HENGE_BIN names the directory of henge and henged}")
for program in g++ python3 rustc; do
    command -v $program >/dev/null || { echo "skipped: needs the program $program" >&2; exit 77; }
done
work=$(mktemp -d /tmp/henge-bindings.XXXXXX)
trap 'rm -rf "$work"' EXIT
cd "$work"
export LD_LIBRARY_PATH=$library:$HENGE_BIN PATH=$HENGE_BIN:$PATH

# says TEXT COMMAND...: the command succeeds, and its output contains the text.
says() {
    local said
    said=$("${@:2}" 2>&1) || { echo "bindings: '${*:2}' fails: $said" >&2; exit 1; }
    [[ $said == *"$1"* ]] || { echo "bindings: '${*:2}' does not say '$1': $said" >&2; exit 1; }
}

g++ -std=c++17 -Wall -Wextra -Wpedantic -Werror -I"$root/include" "$root/examples/embed.cpp" -L"$library" -lhenge -o cpp
says 'cart:9 belongs to alone' ./cpp
g++ -std=c++23 -Wall -Wextra -Wpedantic -Werror -I"$root/include" "$root/tests/integration/node.cpp" -L"$library" -lhenge -o node
says OK ./node

export PYTHONPATH=$root/bindings/python PYTHONDONTWRITEBYTECODE=1
says "cart:9 belongs to ['a', 'b']" python3 "$PYTHONPATH/example.py"
says 'did you mean' python3 -c 'import henge
try: henge.Node(bnid="x")
except henge.Error as error: print(error)'
says OK python3 "$root/tests/integration/python_binding.py"
says OK python3 "$root/tests/integration/python_fork.py"
says OK python3 "$root/tests/integration/python_routing.py"
says OK python3 "$root/tests/integration/guide_router.py"
[ ! -x "$HENGE_BIN/henge-http" ] || says OK python3 "$root/tests/integration/python_admin.py"

# Threads that end while their node is closed.
says 'all closed' python3 - <<'END'
import henge, threading
for _ in range(20):
    node = henge.Node(name="a", bind="127.0.0.1:0", insecure=True, preset="local", join_timeout=0)
    done = threading.Barrier(9)
    for _ in range(8):
        threading.Thread(target=lambda: (node.owner("k"), done.wait())).start()
    done.wait()
    node.close(0)
print("all closed")
END

rust=$root/bindings/rust
# Python declares struct henge_member and struct henge_event as the headers do.
says 'the same fields' python3 - "$root/include/henge/members.h" "$root/include/henge/events.h" <<'END'
import henge, re, sys
def fields(path, head, field):
    with open(path) as source:
        return re.findall(field, source.read().split(head)[1].split("\n}")[0], re.MULTILINE)
c = fields(sys.argv[1], "struct henge_member {", r"^    \w[\w ]*[ *](\w+);")
assert c == [name for name, _ in henge._Member._fields_], c
c = fields(sys.argv[2], "struct henge_event {", r"^    \w[\w ]* (\w+)(?:\[\w+\])?;")
assert c == [name for name, _ in henge._Event._fields_], c
print("the same fields")
END
rustc --edition 2021 -D warnings --crate-name henge --crate-type rlib "$rust/src/lib.rs" -L "$library" -o libhenge.rlib
rustc --edition 2021 -D warnings "$rust/examples/owners.rs" --extern henge=libhenge.rlib -L "$library" -o rust
says 'cart:9 belongs to ["a", "b"]' ./rust
rustc --edition 2021 -D warnings --test "$rust/src/lib.rs" -L "$library" -o own_tests
says ' 0 failed' ./own_tests
if [ -x "$HENGE_BIN/henge-http" ]; then
    with_admin=(--edition 2021 -D warnings --cfg 'feature="admin"' -L "$library" -L "$HENGE_BIN")
    rustc "${with_admin[@]}" --crate-name henge --crate-type rlib "$rust/src/lib.rs" -o libhenge.rlib
    rustc "${with_admin[@]}" --test "$rust/tests/admin.rs" --extern henge=libhenge.rlib -o admin
    says '1 passed' ./admin
fi
