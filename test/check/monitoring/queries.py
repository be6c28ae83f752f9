"""Asks a Prometheus every query of a Grafana dashboard and of its own alert rules.

usage: queries.py PROMETHEUS-URL DASHBOARD.json ALERTS-TEST.yml

A query of the dashboard must return data. A metric that any of them names must be there, also where the query
returns something without it ("… or vector(0)"). Each alert must be named in the tests of the rules.
"""

import json
import re
import sys
import time
import urllib.parse
import urllib.request

PATIENCE = 60  # seconds until the last query must have an answer

# Queries of the dashboard, or metrics, that a healthy node on any machine may have no data for: a part of the text, and
# why.
ABSENT = {
    "cairn_connector_findings": "only while a connector has a finding",
    "cairn_setting_without_effect": "only while a setting has no effect",
    "cairn_machine_temperature_celsius": "a virtual machine has no sensor",
    "cairn_disk_written_bytes_per_logged_byte": "a container may not see its disk",
    "cairn_disk_life_left_seconds": "only of flash, a day after the start",
}

# What Grafana puts into a query. The window holds many scrapes of this suite.
VARIABLES = {"$job": ".+", "$instance": ".+", "$__rate_interval": "10s"}

WORDS = {"and", "or", "unless", "by", "without", "on", "ignoring", "bool", "group_left", "group_right", "offset", "inf", "nan"}


def metrics(query):
    """The names of the metrics in a query."""
    query = re.sub(r'"[^"]*"', "", query)
    query = re.sub(r"\{[^}]*\}|\[[^\]]*\]", "", query)
    query = re.sub(r"\b(by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)", "", query)
    return {name for name in re.findall(r"[A-Za-z_:][\w:]*\b(?!\s*\()", query) if name not in WORDS}


def ask(url, path, **parameters):
    with urllib.request.urlopen(f"{url}{path}?{urllib.parse.urlencode(parameters)}", timeout=10) as answer:
        return json.load(answer)["data"]


def excused(text):
    return any(part in text for part in ABSENT)


def panels(dashboard):
    for panel in dashboard["panels"]:
        yield panel
        yield from panel.get("panels", [])


def main(url, dashboard, tests):
    with open(dashboard) as f:
        queries = [(p["title"], t["expr"]) for p in panels(json.load(f)) for t in p.get("targets", [])]
    for name, value in VARIABLES.items():
        queries = [(title, query.replace(name, value)) for title, query in queries]
    left = {f"{title}: {query}": query for title, query in queries if not excused(query)}

    end = time.monotonic() + PATIENCE
    rules = []
    while True:
        try:
            rules = [rule for group in ask(url, "/api/v1/rules")["groups"] for rule in group["rules"]]
            for name in (r["name"] for r in rules if r["type"] == "recording"):
                left.setdefault(f"the recorded metric {name}", name)
            for metric in {m for q in [q for _, q in queries] + [r["query"] for r in rules] for m in metrics(q)}:
                left.setdefault(f"the metric {metric}", metric)
            for what in [what for what, query in left.items() if query and ask(url, "/api/v1/query", query=query)["result"]]:
                left[what] = None  # it was seen once, and is not asked for again
        except OSError as e:  # it starts
            if time.monotonic() > end:
                raise e
        missing = [what for what, query in left.items() if query and not excused(what)]
        if rules and not missing or time.monotonic() > end:
            break
        time.sleep(1)

    with open(tests) as f:
        tested = f.read()
    missing += [f"{r['name']}: {r['lastError']}" for r in rules if r.get("lastError")]
    rules = [r for r in rules if r["type"] == "alerting"]
    missing += [f"{r['name']} is not in the tests of the rules" for r in rules if f'alertname="{r["name"]}"' not in tested]
    print(f"{len(queries)} queries of the dashboard, {len(rules)} alerts")
    for what in missing:
        print("no data:", what)
    return bool(missing or not rules)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
