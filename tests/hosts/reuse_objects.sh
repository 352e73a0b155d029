#!/bin/bash
# reuse_objects.sh COMPILER ARGUMENT...: copies the object file from build/ instead of compiling it, if build/ has it.
# With this as CC, the real recipes link and pack the packages of the tests, and the source is not compiled again.
set -eu
for word; do
    [ "${previous:-}" != -o ] || output=$word
    previous=$word
done
built=${0%/*}/../../build/${output:-}
[[ $built == *.c.o && -f $built ]] || exec "$@"
exec objcopy --strip-debug "$built" "$output"
