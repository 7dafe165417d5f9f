#!/usr/bin/env bash
# Runs all benches that compare, and writes their figures as JSON and as one page: see --help.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
PYTHONDONTWRITEBYTECODE=1 PYTHONPATH="$here" exec python3 -m runner "$@"
