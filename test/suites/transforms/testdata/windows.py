"""Computes with pandas what the window step should give: windows.py SIZE_MS GRACE_MS < readings."""
import json
import sys

import pandas as pd

size, grace = map(int, sys.argv[1:])
readings = pd.DataFrame(map(json.loads, sys.stdin))
seen = readings.groupby("sensor")["ms"].cummax()
late = readings["ms"] // size * size + size + grace <= seen
readings["time"] = pd.to_datetime(readings["ms"], unit="ms", utc=True)
readings = readings[~late].sort_values("time", kind="stable")
windows = []
for (sensor, start), rows in readings.groupby(["sensor", pd.Grouper(key="time", freq=f"{size}ms", origin="epoch")]):
    end = start + pd.Timedelta(milliseconds=size)
    window = {"key": sensor, "start": f"{start:%FT%TZ}", "end": f"{end:%FT%TZ}", "count": len(rows)}
    for field in "temp", "flow":
        values = rows[field].dropna()
        window[field] = {"count": len(values), "sum": values.sum(), "min": None, "max": None, "mean": None, "first": None, "last": None}
        if len(values):
            window[field] |= {"min": values.min(), "max": values.max(), "mean": values.mean(), "first": values.iloc[0], "last": values.iloc[-1]}
    windows.append(window)
json.dump({"late": int(late.sum()), "windows": windows}, sys.stdout)
