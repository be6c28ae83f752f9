package nodeapi

import (
	"math"
	"slices"
	"time"

	"cairn/engine/base/pressure"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/httpapi/nodeapi/history"
)

// NodeMachine describes the machine of one node. Values that the machine does not report are missing.
type NodeMachine struct {
	Node            int32        `json:"node"`
	MemoryTotal     route.Int64  `json:"memory_total_bytes,omitempty"`
	MemoryAvailable route.Int64  `json:"memory_available_bytes,omitempty"`
	MemoryOwn       route.Int64  `json:"memory_own_bytes,omitempty" doc:"The anonymous memory of cairn's process."`
	MemoryLimit     route.Int64  `json:"memory_limit_bytes,omitempty" doc:"The limit of its cgroup."`
	Appliance       bool         `json:"appliance,omitempty" doc:"Whether the node runs the cairn image."`
	UnderVoltage    bool         `json:"under_voltage"`
	Disks           []NodeDisk   `json:"disks"`
	Flash           []NodeFlash  `json:"flash"`
	Sensors         []NodeSensor `json:"sensors"`
}

// NodeDisk is a file system that holds data of the node.
type NodeDisk struct {
	Path         string      `json:"path"`
	Total        route.Int64 `json:"total_bytes"`
	Free         route.Int64 `json:"free_bytes"`
	FlushSeconds float64     `json:"flush_seconds" doc:"The recent mean latency of fsync."`
}

// NodeFlash is the wear of a flash device.
type NodeFlash struct {
	Name            string      `json:"name"`
	Kind            string      `json:"kind"`
	LifeUsedPercent int32       `json:"life_used_percent,omitempty"`
	LifeLeftSeconds float64     `json:"life_left_seconds,omitempty" doc:"At the recent write rate."`
	Spare           string      `json:"spare,omitempty" doc:"The state of the spare blocks: normal, warning or urgent."`
	WrittenPerDay   route.Int64 `json:"written_bytes_per_day,omitempty"`
}

// NodeSensor is a temperature sensor.
type NodeSensor struct {
	Name      string  `json:"name"`
	Celsius   float64 `json:"celsius"`
	Throttles float64 `json:"throttles_at_celsius,omitempty"`
}

func (n *routes) ownMachine() NodeMachine {
	m := n.Monitor.Sample()
	return NodeMachine{
		Node: n.id, Appliance: n.Appliance != nil, UnderVoltage: m.UnderVoltage,
		MemoryTotal: route.Int64(m.Total), MemoryAvailable: route.Int64(m.Available), MemoryOwn: route.Int64(m.Own), MemoryLimit: route.Int64(m.Limit),
		Disks: route.Convert(m.Disks, func(d pressure.Disk) NodeDisk {
			return NodeDisk{d.Path, route.Int64(d.Total), route.Int64(d.Free), d.Flush.Seconds()}
		}),
		Flash: route.Convert(m.Flash, func(f pressure.Flash) NodeFlash {
			return NodeFlash{f.Name, f.Kind, int32(f.UsedPercent), f.Left.Seconds(), f.Spare, route.Int64(f.Load.Written)}
		}),
		Sensors: route.Convert(m.Heat, func(h pressure.Heat) NodeSensor { return NodeSensor{h.Sensor, h.Celsius, h.Slower} }),
	}
}

// MetricHistory holds metrics in columns, as charts need them.
type MetricHistory struct {
	Node            int32          `json:"node"`
	IntervalSeconds int32          `json:"interval_seconds"`
	Times           []float64      `json:"times" doc:"The end of each interval, in Unix seconds. The last interval is still in progress."`
	Series          []MetricSeries `json:"series"`
}

// MetricSeries holds the values of one metric.
type MetricSeries struct {
	Name   string     `json:"name"`
	Unit   string     `json:"unit"`
	Values []*float32 `json:"values" doc:"One for each time, or null if it is unknown."`
}

// ownHistory returns this node's history. Its times are relative to the present, because the clocks of
// the nodes may differ.
func (n *routes) ownHistory(minutes int32) MetricHistory {
	samples := n.history.Samples()
	now := n.Clock.Now()
	samples = slices.DeleteFunc(samples, func(s history.Sample) bool { return now.Mono-s.End > time.Duration(minutes)*time.Minute })
	h := MetricHistory{Node: n.id, IntervalSeconds: int32(history.Interval.Seconds())}
	h.Times = route.Convert(samples, func(s history.Sample) float64 { return (s.End - now.Mono).Seconds() })
	for i, m := range history.Metrics {
		values := make([]*float32, len(samples))
		for j := range samples {
			if v := &samples[j].Values[i]; !math.IsNaN(float64(*v)) && !math.IsInf(float64(*v), 0) {
				values[j] = v
			}
		}
		h.Series = append(h.Series, MetricSeries{m.Name, m.Unit, values})
	}
	return h
}
