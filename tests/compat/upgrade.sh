#!/usr/bin/env bash
# upgrade.sh SUITE FOLDER KVD KVLOAD COMPILER...: runs an end-to-end suite with the kvd of an earlier
# release and the current one. The last component of FOLDER is that release's commit, and its kvd is
# built there once.
here=$(dirname "${BASH_SOURCE[0]}")
bash "$here/build_release.sh" "${2##*/}" "$2" "${@:5}" || exit
KVD_OLD=$2/kvd exec bash "$here/../e2e/run.sh" "$1" "$3" "$4"
