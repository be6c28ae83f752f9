// Package results holds the figures of one run of the comparison benchmark. It stores them as JSON,
// checks them against cairn's limits, and renders them as Markdown tables and SVG plots.
//
// Everything that the manual shows is derived from a File, so a reader can check each figure.
package results

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"time"

	"cairn/test/bench/measure"
)

// File is one run.
type File struct {
	Commit   string            `json:"commit"`  // of the source tree; ends in "-dirty" if the tree had changes
	Binary   string            `json:"binary"`  // SHA-256 of the measured cairn binary
	Started  time.Time         `json:"started"` // UTC
	Seconds  float64           `json:"seconds"`
	Short    bool              `json:"short"`          // the trials were too short to be published
	Stolen   float64           `json:"stolen_percent"` // share of CPU time that the hypervisor took
	Machine  []string          `json:"machine"`
	Versions map[string]string `json:"versions"`
	Rows     []*Row            `json:"rows"`
}

// Extend adds a period to the run, in which the hypervisor took stolenPercent of the CPU time.
func (f *File) Extend(period time.Duration, stolenPercent float64) {
	if period <= 0 {
		return
	}
	f.Seconds += period.Seconds()
	f.Stolen += (stolenPercent - f.Stolen) * period.Seconds() / f.Seconds
}

// Row is one load, applied to several systems in turn.
type Row struct {
	ID          string  `json:"id"`
	Table       string  `json:"table"` // the table that shows the row
	Title       string  `json:"title"`
	Card        bool    `json:"card"` // on the SD card model; otherwise on the machine's disk
	Partitions  int     `json:"partitions"`
	RecordBytes int     `json:"record_bytes"`
	Client      string  `json:"client"` // used for the systems that speak the Kafka protocol
	Cells       []*Cell `json:"cells"`
}

// The names of the systems that the limits refer to.
const (
	Cairn        = "cairn"
	Latest       = releasePrefix + "b0ad1b00"
	KafkaFlush   = "Kafka, flush each"
	KafkaDefault = "Kafka, default"
	NATSSync     = "NATS, sync always"
	NATSDefault  = "NATS, default"
	ZooKeeper    = "ZooKeeper"
)

// releasePrefix and a commit make the name of an earlier build of cairn.
const releasePrefix = Cairn + " "

// Release returns the name of the system that is cairn as it was at a commit.
func Release(commit string) string { return releasePrefix + commit }

// Cell is the result of one system in one row.
type Cell struct {
	System  string   `json:"system"`
	Nodes   int      `json:"nodes"`
	Durable bool     `json:"durable"` // records are on stable storage before they are acknowledged
	Samples []Sample `json:"samples"` // one per trial, in order
	Error   string   `json:"error,omitempty"`

	// The result of a search for the highest sustained rate, in records per second.
	Sustained   float64 `json:"sustained,omitempty"`   // the rate of the last sample; 0 if none was confirmed
	Unsustained float64 `json:"unsustained,omitempty"` // the lowest rate that failed

	// CgroupMiB is the result of a search for the smallest memory limit, and that of the last sample.
	CgroupMiB int `json:"cgroup_mib,omitempty"`
}

// Sample is one trial. CPU time and memory are summed over the nodes.
type Sample struct {
	Seconds        float64 `json:"seconds"`
	Offered        float64 `json:"offered_per_s,omitempty"`
	Rate           float64 `json:"records_per_s"`    // acknowledged; if Behind, stored
	Behind         bool    `json:"behind,omitempty"` // a record timed out, so the latencies are lower bounds
	P50            float64 `json:"p50_ms"`
	P99            float64 `json:"p99_ms"`
	Growth         float64 `json:"latency_growth_ms,omitempty"`
	SendLag        float64 `json:"send_lag_p99_ms,omitempty"`       // high if the machine was busy
	Wear           float64 `json:"device_bytes_per_byte,omitempty"` // mean of the nodes' cards
	Flushes        float64 `json:"device_flushes_per_s,omitempty"`  // mean of the nodes' cards
	RestartFlushes float64 `json:"restart_flushes,omitempty"`       // of the card, for a restart after a kill
	CPU            float64 `json:"cpu_ms_per_s"`
	CPUPerRecord   float64 `json:"cpu_us_per_record"`
	JIT            float64 `json:"jit_ms_per_s,omitempty"` // a JVM's compiler threads, which CPU excludes
	Memory         float64 `json:"memory_mb"`              // proportional set size at the end of the trial
	Anonymous      float64 `json:"anonymous_mb,omitempty"` // the part of it that no file backs
	Acknowledged   int     `json:"acknowledged"`           // including the trial's warm-up
	ReadBack       int     `json:"read_back"`              // exceeds Acknowledged if retries caused duplicates
	ConsumeRate    float64 `json:"consume_records_per_s,omitempty"`
	ConsumeCPU     float64 `json:"consume_cpu_us_per_record,omitempty"`
}

// Read reads a file that Write has written.
func Read(path string) (*File, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	f := new(File)
	if err := json.Unmarshal(raw, f); err != nil {
		return nil, fmt.Errorf("%s is not a file of benchmark results: %w", path, err)
	}
	return f, nil
}

// Write replaces the file at path atomically.
func (f *File) Write(path string) error {
	raw, err := json.MarshalIndent(f, "", " ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", append(raw, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// Row returns the row with the given ID, or nil.
func (f *File) Row(id string) *Row {
	for _, r := range f.Rows {
		if r.ID == id {
			return r
		}
	}
	return nil
}

// Failures returns one line for each cell whose measurement failed.
func (f *File) Failures() (lines []string) {
	for _, r := range f.Rows {
		for _, c := range r.Cells {
			if c.Error != "" {
				lines = append(lines, fmt.Sprintf("%s, %s: %s", r.ID, c.System, c.Error))
			}
		}
	}
	return lines
}

// cell returns the complete measurement of a system in a row, or nil.
func (f *File) cell(row, system string, nodes int) *Cell {
	if r := f.Row(row); r != nil {
		for _, c := range r.Cells {
			if c.System == system && c.Nodes == nodes && c.measured() {
				return c
			}
		}
	}
	return nil
}

// Commit returns the commit of the cell's system if that is an earlier build of cairn.
func (c *Cell) Commit() (commit string, ok bool) { return strings.CutPrefix(c.System, releasePrefix) }

func (c *Cell) measured() bool { return c.Error == "" && len(c.Samples) > 0 }

// behind reports whether the system fell behind in any trial.
func (c *Cell) behind() bool {
	for _, s := range c.Samples {
		if s.Behind {
			return true
		}
	}
	return false
}

// figure selects one number of a sample.
type figure func(Sample) float64

func rate(s Sample) float64         { return s.Rate }
func p50(s Sample) float64          { return s.P50 }
func p99(s Sample) float64          { return s.P99 }
func wear(s Sample) float64         { return s.Wear }
func cpu(s Sample) float64          { return s.CPU }
func cpuPerRecord(s Sample) float64 { return s.CPUPerRecord }
func memory(s Sample) float64       { return s.Memory }
func anonymous(s Sample) float64    { return s.Anonymous }
func consumeCPU(s Sample) float64   { return s.ConsumeCPU }
func consumeRate(s Sample) float64  { return s.ConsumeRate }

func (c *Cell) figures(of figure) (all measure.Figures) {
	for _, s := range c.Samples {
		all = append(all, of(s))
	}
	return all
}
