#!/bin/sh
# Usage: check.sh OBJECT [PATTERN]
# Checks that the object file of a node has no vtable or type information of raftkit, no
# std::function, and no symbol that matches PATTERN, an extended regular expression. The only
# exception is machine_threw, which wraps an exception from the state machine and needs a vtable
# and type information (port/detail/machine_call.hpp).
set -eu
symbols=$(nm -C "$1")
if ! printf '%s\n' "$symbols" | grep -q 'raftkit::.*node<.*>::poll'; then
    echo "$1 holds no node: nothing was checked"
    exit 1
fi
found=$(printf '%s\n' "$symbols" | grep -E "(vtable|VTT|typeinfo) (name )?for raftkit|std::function<${2:+|$2}" |
    grep -vE '(vtable|typeinfo|typeinfo name) for raftkit::.*machine_threw$' || true)
if [ -n "$found" ]; then
    echo "must not be in the object file of a node:"
    printf '%s\n' "$found"
    exit 1
fi
echo "nothing that must not be there: $(printf '%s\n' "$symbols" | grep -c raftkit) symbols looked at"
