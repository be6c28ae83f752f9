package host

import (
	"path"
	"strconv"
	"strings"
)

// Heat is the reading of a temperature sensor and its thresholds, in degrees Celsius. A threshold
// of 0 is unknown.
type Heat struct {
	Sensor   string  `json:"sensor"` // such as cpu-thermal or x86_pkg_temp
	Celsius  float64 `json:"celsius"`
	Slower   float64 `json:"slower_at_celsius,omitempty"`   // throttling threshold
	Critical float64 `json:"critical_at_celsius,omitempty"` // shutdown threshold
}

// piSlower is the temperature at which a Raspberry Pi's firmware starts throttling. The kernel does
// not report it. See temp_limit in
// https://www.raspberrypi.com/documentation/computers/config_txt.html
const piSlower = 80

// Heat reads all temperature sensors.
func (r Root) Heat() []Heat {
	all := []Heat{}
	isPi := strings.HasPrefix(r.text("sys/firmware/devicetree/base/model"), "Raspberry Pi")
	for _, zone := range r.list("sys/class/thermal", "thermal_zone*") {
		at := path.Join("sys/class/thermal", zone)
		h := Heat{Sensor: r.text(at, "type"), Celsius: r.degrees(at, "temp")}
		if h.Celsius == 0 { // a sensor that is switched off
			continue
		}
		for _, trip := range r.list(at, "trip_point_*_type") {
			limit := r.degrees(at, strings.TrimSuffix(trip, "_type")+"_temp")
			to := map[string]*float64{"passive": &h.Slower, "hot": &h.Slower, "critical": &h.Critical}[r.text(at, trip)]
			if to != nil && limit > 0 && (*to == 0 || limit < *to) {
				*to = limit
			}
		}
		if isPi && h.Slower == 0 {
			h.Slower = piSlower
		}
		all = append(all, h)
	}
	if len(all) > 0 {
		return all
	}
	for _, monitor := range r.list("sys/class/hwmon", "hwmon*") { // AMD CPUs have no thermal zone
		at := path.Join("sys/class/hwmon", monitor)
		if name := r.text(at, "name"); name == "k10temp" || name == "coretemp" {
			all = append(all, Heat{Sensor: name, Celsius: r.degrees(at, "temp1_input"), Slower: r.degrees(at, "temp1_max"), Critical: r.degrees(at, "temp1_crit")})
		}
	}
	return all
}

// degrees reads a file in millidegrees and returns degrees.
func (r Root) degrees(name ...string) float64 { return float64(r.number(name...)) / 1000 }

// Power is the state of the machine's power supply.
type Power struct {
	// UnderVoltage means that a Raspberry Pi's supply voltage is currently too low, so writes may
	// fail.
	UnderVoltage bool `json:"under_voltage,omitempty"`
	// Throttled means that the firmware is currently throttling a Raspberry Pi. Only older kernels
	// report this.
	Throttled bool `json:"throttled,omitempty"`
	// Battery means that the machine is running on battery. BatteryPercent is the remaining charge.
	Battery        bool `json:"battery,omitempty"`
	BatteryPercent int  `json:"battery_percent,omitempty"`
}

// Power reads the state of the power supply.
func (r Root) Power() (p Power) {
	monitored := false
	for _, monitor := range r.list("sys/class/hwmon", "hwmon*") {
		at := path.Join("sys/class/hwmon", monitor)
		if r.text(at, "name") == "rpi_volt" {
			monitored, p.UnderVoltage = true, r.number(at, "in0_lcrit_alarm") == 1
		}
	}
	// Use get_throttled only as a fallback: kernels with the rpi_volt sensor log a warning when it
	// is read.
	if !monitored {
		bits, _ := strconv.ParseUint(strings.TrimPrefix(r.text("sys/devices/platform/soc/soc:firmware/get_throttled"), "0x"), 16, 32)
		// Bits 1 to 3: frequency capped, throttled, soft temperature limit.
		p.UnderVoltage, p.Throttled = bits&1 != 0, bits&(2|4|8) != 0
	}
	for _, supply := range r.list("sys/class/power_supply", "*") {
		at := path.Join("sys/class/power_supply", supply)
		if r.text(at, "type") == "Battery" && r.text(at, "scope") != "Device" { // skip peripherals such as a mouse
			p.Battery = p.Battery || r.text(at, "status") == "Discharging"
			p.BatteryPercent = int(r.number(at, "capacity"))
		}
	}
	return p
}
