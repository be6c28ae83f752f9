#!/bin/sh
# Measures what a crowd of strangers does to a client of cairn, on a node that has little memory.
. "$(dirname "$0")/server.sh"
cairn_binary "$@"
(cd "$root" && CGO_ENABLED=0 go build -trimpath -o "$work/crowd" ./test/suites/conformance/zookeeper/crowd)
port=$(free_port) http=127.0.0.1:$(free_port)
"$bin" start --data "$work/data" --memory 96MiB --roles zookeeper --zookeeper-listen "127.0.0.1:$port" --http-listen "$http" >"$work/server.log" 2>&1 &
server_pid=$!
tries=0
until curl -fsS "http://$http/readyz" >"$work/out" 2>&1 || [ "$tries" -gt 100 ]; do tries=$((tries + 1)) && sleep 0.1; done
"$work/crowd" "$port" 2>"$work/crowd.log" || { tail -n 5 "$work/crowd.log" "$work/server.log" && echo "0 passed, 1 failed" && exit 1; }
echo "1 passed, 0 failed"
