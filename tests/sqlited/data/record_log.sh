#!/usr/bin/env bash
# Writes log-0.2.tar.gz: the data directory of a one-node cluster without its SQLite file, so that
# the next start replays the whole log. The log holds statements that newer releases reject or
# normalize before the log. tests/e2e/sqlited.py expects the rows that this script prints.
#
#   record_log.sh SQLITED_OF_0.2
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) work=$(mktemp -d)
"$1" --id 1 --cluster 1=127.0.0.1:27101 --client 127.0.0.1:26101 --data "$work/data" \
    --segment-bytes 16384 --snapshot-entries 0 --log nothing &
server=$!
trap 'kill -9 $server 2>/dev/null || true; rm -rf "$work"' EXIT
post() { curl -s --noproxy '*' "127.0.0.1:26101/db/$1" --data-binary @-; }
until post query <<<'["SELECT 1"]' | grep -q results; do kill -0 $server; sleep 0.1; done

while read -r body; do printf "$body" | post execute; done <<'BODIES'
["CREATE TABLE t(a)", "INSERT INTO t VALUES ('deleted'), ('also deleted')"]
["DELETE FROM t\\u0000 WHERE a = 'deleted'"]
["INSERT INTO t VALUES ('before a comment'); -- rejected as a second statement"]
[["INSERT INTO t VALUES (:a)", {"a\\u0000b": "parameter with NUL"}]]
["INSERT INTO t VALUES ('body with NUL')"]\0["DELETE FROM t"]
["CREATE TABLE temp.x AS SELECT 'temporary table' AS a", "PRAGMA temp.user_version = 5", "ANALYZE temp"]
["INSERT INTO t SELECT a FROM x", "INSERT INTO t SELECT 'statistics: ' || tbl FROM temp.sqlite_stat1"]
["CREATE TRIGGER temp.g AFTER DELETE ON t BEGIN INSERT INTO t VALUES ('temporary trigger'); END"]
["INSERT INTO t VALUES (0)", "DELETE FROM t WHERE a = 0"]
BODIES
post query <<<'["SELECT a FROM t"]'

kill -9 $server
wait $server || true
tar -czf "$here/log-0.2.tar.gz" -C "$work/data" --owner 0 --group 0 --exclude sqlite --exclude '*.sock' .
