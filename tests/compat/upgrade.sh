#!/usr/bin/env bash
# upgrade.sh FOLDER KVD KVLOAD COMPILER...: the first release's kvd, built once in FOLDER, in one
# cluster with today's.
here=$(dirname "${BASH_SOURCE[0]}")
bash "$here/build_release.sh" ac834ba "$1" "${@:4}" || exit
KVD_OLD=$1/kvd exec bash "$here/../e2e/run.sh" upgrade "$2" "$3"
