"""Uses kafka-connect-py's operations. The arguments are the server's URL and a sink's settings."""

import json
import sys
import time

from kafka_connect import KafkaConnect

client, config = KafkaConnect(sys.argv[1]), json.loads(sys.argv[2])
plugin = config["connector.class"]


def until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, client.get_connector_status("py")
        time.sleep(0.05)


def task_is(state):
    return lambda: client.get_connector_task_status("py", 0)["state"] == state


assert client.get_cluster_info()["kafka_cluster_id"]
assert plugin in [p["class"] for p in client.list_connector_plugins()]
assert client.validate_connector_config(plugin, {**config, "name": "py"})["error_count"] == 0
assert client.create_connector({"name": "py", "config": config})["name"] == "py"
assert client.list_connectors() == ["py"]
until(task_is("RUNNING"))
assert list(client.list_connectors(expand="status", state="running")) == ["py"]
assert client.list_connectors(expand="info")["py"]["info"] == client.get_connector("py")
client.update_connector("py", {**config, "tasks.max": "2"})
assert client.get_connector_config("py")["tasks.max"] == "2"
assert client.list_connector_tasks("py")[0]["id"] == {"connector": "py", "task": 0}
until(lambda: client.list_connector_topics("py") == {"py": {"topics": ["lines"]}})
client.reset_connector_topics("py")
client.restart_connector("py")
client.restart_connector("py", include_tasks=True)
client.restart_connector_task("py", 0)
client.pause_connector("py")
until(task_is("PAUSED"))
client.resume_all_connectors()
until(task_is("RUNNING"))
client.stop_connector("py")
assert client.get_connector_status("py")["connector"]["state"] == "STOPPED"
client.delete_all_connectors()
assert client.list_connectors() == []
