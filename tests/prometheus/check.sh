#!/bin/sh
# check.sh EXPOSITION ALERTS: what promtool says of the metrics, of the alerts, and of the alerts
# over recorded series.
if ! command -v promtool >/dev/null; then
    echo "raftkit: not run: promtool was not found (apt install prometheus)"
    exit 77
fi
passed=0
failed=0
check() {
    echo "$1"
    shift
    if "$@"; then passed=$((passed + 1)); else failed=$((failed + 1)); fi
}
metrics() { text=$("$@") && printf '%s\n' "$text" | promtool check metrics; }
here=$(dirname "$0")
check "the metrics" metrics "$1"
check "the metrics under other names as well" metrics "$1" aliases
check "the alerts" promtool check rules "$2"
check "the example configuration" promtool check config "$(dirname "$2")/prometheus.yml"
check "the alerts over recorded series" promtool test rules "$here"/*_test.yml
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
