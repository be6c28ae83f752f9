#!/bin/sh
# Runs kazoo/disk.py: the disk of a single server is replaced under a client that has a session.
. "$(dirname "$0")/server.sh"
cairn_binary "$@"
prepare_kazoo
port=$(free_port)
write_config
# The server's place: stop_server ends it, and with it what it started, when this script is told to end.
"$venv/bin/python" "$here/kazoo/disk.py" "127.0.0.1:$port" "$work/data" "$bin" start --zoo-cfg "$work/zoo.cfg" 2>"$work/server.log" &
server_pid=$!
status=0
wait "$server_pid" || status=$?
server_pid=
if [ "$status" -ne 0 ]; then
	tail -n 40 "$work/server.log" >&2
	echo "0 passed, 1 failed"
fi
exit "$status"
