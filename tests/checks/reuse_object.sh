#!/bin/sh
# reuse_object.sh COMPILER ARGUMENT...: a compiler launcher for tests that build henge once more. It compiles
# one file of each target, which checks the target's flags, and takes the other objects from $REUSED_BUILD.
# It also compiles any file that mentions one of the macros that the application in dependents.sh defines.
# With $FLAGS_ARE_CHECKED, it takes every object that exists there.
object=
source=
previous=
for argument in "$@"; do
    [ "$previous" != -o ] || object=$argument
    [ "$previous" != -c ] || source=$argument
    previous=$argument
done
# The same path without the prefixes that cmake/options.cmake and FetchContent add.
original=${object#_deps/henge-build/}
case $original in
    */henge_internal_*) original=${original%%henge_internal_*}${original#*henge_internal_} ;;
esac
if [ ! -f "$REUSED_BUILD/$original" ] ||
    { [ -z "${FLAGS_ARE_CHECKED:-}" ] &&
        { mkdir "${object%%.dir/*}.dir/compiled" 2>/dev/null || grep -qwE 'DEBUG|PREFIX|VERSION' "$source"; }; }; then
    exec "$@"
fi
exec objcopy --remove-section='.gnu.lto_*' --remove-section='.gnu.debuglto_*' "$REUSED_BUILD/$original" "$object"
