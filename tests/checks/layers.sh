#!/usr/bin/env bash
# Plants a forbidden link between folder targets in a copy of the tree, and then one forbidden include after
# the other: tools/dev/checks/layers must refuse each, naming file, line and rule.
# Tier: long.
. "$(dirname "$0")/common.sh"
copy_tree "$scratch/tree"
cd "$scratch/tree"

sed 's/^henge_check_links()/target_link_libraries(ring PUBLIC membership)\n&/' CMakeLists.txt \
    >CMakeLists.txt.planted
mv CMakeLists.txt.planted CMakeLists.txt
expect 1 "layers: target ring must not link membership" cmake --preset debug

# The table decides what may be included too, and has no cycles.
cp cmake/layers.cmake "$scratch/table"
sed 's/^henge_layer(ring IN ring USES base/& io/' "$scratch/table" >cmake/layers.cmake
expect 1 "layers: ring must not use io" cmake --preset debug
sed 's/^henge_layer(ring IN ring USES base/henge_layer(ring IN ring/' "$scratch/table" >cmake/layers.cmake
expect 1 "ring must not include base" tools/dev/checks/layers "$scratch/tree"
cp "$scratch/table" cmake/layers.cmake

# The rest of the tree is complete without the layer.
rm -rf replication
expect 0 "clean" tools/dev/checks/layers "$scratch/tree"

# The other sources would only slow down each run.
find . -name '*.c' ! -path ./ring/lookup.c -delete
find admin bench examples tests tools -name '*.h' -delete
mkdir -p replication/lib/replica

# refused FILE INCLUDE-LINE RULE
refused() {
    mkdir -p "$(dirname "$1")"
    printf '/* planted */\n%s\n' "$2" >"$1"
    expect 1 "$1:2: $3" tools/dev/checks/layers "$scratch/tree"
    rm "$1"
}

refused ring/planted.c '#include "membership/membership.h"' "ring must not include membership"
refused membership/planted.c '#include "ring/ring.h"' "membership must not include ring"
refused membership/planted.c '#include "io/crypto/seal.h"' "membership must not include io"
refused io/planted.c '#  include "membership/wire/outbox.h"' "io must not include membership"
refused base/planted.c '#include "ring/ring.h"' "base must not include ring"
refused base/planted.c '#include "tests/support/planted.h"' "include lines start at the root"
refused io/planted.c '#include "core/queues/control.h"' "io must not include runtime"
refused core/runtime/planted.c '#include "services/sessions/owner_table.h"' "runtime must not include sessions"
refused tools/planted.c '#include "base/bytes.h"' "program must not include base"
refused replication/servers/kv/planted.c '#include "ring/ring.h"' "server must not include ring"
refused examples/planted.c '#include "ring/ring.h"' "example must not include ring"
refused tests/unit/ring/planted.c '#include "io/crypto/seal.h"' "tests of ring must not include io"
refused tests/unit/tools/planted.c '#include "ring/ring.h"' "tests of tools must not include ring"
refused base/planted.c '#include "../../ring/ring.h"' "include lines start at the root"
refused ring/planted.c '#include "ring.h"' "include lines start at the root"
refused ring/planted.c '#include "ring/lookup.c"' "a .c file is never included"
refused include/henge/planted.h '#include <sys/socket.h>' "a public header includes only"
refused include/henge/planted.h '#include "base/bytes.h"' "public must not include base"
refused core/runtime/planted.c '#include <liburing.h>' "<liburing.h> may be named only in"
refused io/planted.c '#include <ck_ring.h>' "<ck_ring.h> may be named only in"
refused base/pool.c '#include <linux/membarrier.h>' "<linux/membarrier.h> may be named only in"
refused ring/planted.c '#include <xxhash.h>' "<xxhash.h> may be named only in"
refused io/planted.c '#include <sodium.h>' "<sodium.h> may be named only in"
refused tools/planted.c '#include <jemalloc/jemalloc.h>' "<jemalloc/jemalloc.h> may be named only in"
refused core/runtime/planted.c '#include <jansson.h>' "<jansson.h> may be named only in"
refused bench/planted.c '#include <criterion/criterion.h>' "<criterion/criterion.h> may be named only"
refused membership/planted.c '#include <sys/socket.h>' "<sys/socket.h> may be named only in"
refused core/node/planted.c '#include "io/transport/transport.h"' "node must not include io"
refused core/node/planted.c '#include "core/threads/waker.h"' "node must not include runtime"
refused core/node/planted.c '#include <pthread.h>' "node is a calculation"
refused membership/planted.c 'static int now(void) { return (int)clock_monotonic_ns(); }' \
    "membership is a calculation"
refused ring/planted.c 'static void *cell(void) { return malloc(8); }' "ring is a calculation"
touch replication/lib/replica/planted.h
refused replication/lib/replica/rules/planted.c '#include "replication/lib/replica/planted.h"' "a rule must not depend on the shard"
refused replication/lib/replica/rules/planted.c 'struct henge_shard;' "a rule must not use the shard"
for header in runtime/runtime_internal runtime/registry node/gossip_node; do
    refused replication/lib/topology/planted.c "#include \"core/$header.h\"" "a service uses the interface"
done
# The internals leak through a header of the interface, and through one that it includes indirectly.
for header in core/roles/store_link.h core/evidence/link_table.h; do
    mv "$header" "$scratch/header"
    refused "$header" '#include "core/runtime/runtime_internal.h"' "services must not reach"
    mv "$scratch/header" "$header"
done

# Nothing outside the layer includes it, not even a test.
for file in core/runtime/planted.c admin/planted.c tools/sim/planted.c bench/planted.c tests/planted.c; do
    refused "$file" '#include "replication/lib/replica/planted.h"' "replication/ is optional"
done
refused tests/planted.c '#include <replication/lib/replica/planted.h>' "replication/ is optional"

# The list of private headers has exactly those that the layer uses.
list=replication/lib/private-headers
printf '# planted\nbase/bytes.h\n' >"$list"
expect 1 "$list:2: the layer does not use \"base/bytes.h\"" tools/dev/checks/layers "$scratch/tree"
printf '#include "base/bytes.h"\n#include "henge/node.h"\n' >replication/lib/replica/user.c
refused replication/lib/replica/planted.c '#include "base/hash.h"' "\"base/hash.h\" is not in $list"
said=$(tools/dev/checks/layers "$scratch/tree" 2>&1) || true
case $said in *"$list"*) fail "an exact list is refused" ;; esac

# What is allowed must not be refused (whatever else is).
printf '/* planted: malloc( */\n#include "ring/ring.h"\n#include <stdio.h>\n' >ring/planted.c
said=$(tools/dev/checks/layers "$scratch/tree" 2>&1) || true
case $said in *ring/planted.c*) fail "an allowed include is refused" ;; esac
rm ring/planted.c
finish
