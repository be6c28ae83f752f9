#!/bin/sh
# Runs kazoo/session.py, a session of each operation and of the recipes, against cairn.
. "$(dirname "$0")/server.sh"
cairn_binary "$@"
prepare_kazoo
start_server "$bin" start --zoo-cfg
"$venv/bin/python" "$here/kazoo/session.py" "127.0.0.1:$port"
