#!/bin/sh
# Runs readonly/session.py: kazoo and ZooKeeper's Java client against three servers, two of which are killed.
. "$(dirname "$0")/server.sh"
cairn_binary "$@"
need javac openjdk-17-jdk-headless
jars commons-cli:commons-cli:1.5.0
prepare_kazoo
"$venv/bin/python" "$here/readonly/session.py" "$bin" "$classpath" "$here/readonly/Reader.java" "$work"
