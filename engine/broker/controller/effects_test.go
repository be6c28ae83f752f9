package controller

import (
	"slices"
	"strconv"
	"testing"

	"cairn/engine/kafka/catalog"
)

// Who leads follows these settings. Each has an outcome of its own.
//
// Settings: auto.leader.rebalance.enable, leader.imbalance.check.interval.seconds,
// leader.imbalance.per.broker.percentage, unclean.leader.election.enable, cairn.rebalance.away.ms.
func TestSettingsOfTheControllerHold(t *testing.T) {
	back := [][]string{{"advance", "5m"}, {"create", "t", "p=6", "rf=3"}, {"unregister", "1"}, {"register", "1"}, {"catchup"}, {"advance", "2m"}}
	later := append(back[:len(back):len(back)], []string{"advance", "4m"})
	away := [][]string{{"register", "3"}, {"create", "t", "p=4"}, {"unregister", "2"}, {"advance", "1s"}, {"advance", "11m"}, {"advance", "1s"}}
	lost := [][]string{{"create", "t", "assign=1,2"}, {"insync", "1", "t:0", "1"}, {"unregister", "1"}}
	led := func(partition int32) func(*rig) string {
		return func(r *rig) string {
			return "led by " + strconv.Itoa(int(r.catalog.Current().LeaderOf(r.catalog.Current().Topic("t").Partition(partition))))
		}
	}
	moves := func(r *rig) string {
		return "replaced: " + strconv.FormatBool(slices.ContainsFunc(r.catalog.Current().Topic("t").Partitions, (*catalog.Partition).Reassigning))
	}
	for _, e := range []struct {
		setting, value string
		commands       [][]string
		takeSurvey     func(*rig) string
		with, without  string
	}{
		{"leader.imbalance.check.interval.seconds", "60", back, led(1), "led by 1", "led by 2"},
		{"auto.leader.rebalance.enable", "false", later, led(1), "led by 2", "led by 1"},
		{"leader.imbalance.per.broker.percentage", "100", later, led(1), "led by 2", "led by 1"},
		{"unclean.leader.election.enable", "true", lost, led(0), "led by 2", "led by -1"},
		{"cairn.rebalance.away.ms", "3600000", away, moves, "replaced: false", "replaced: true"},
	} {
		outcome := func(settings map[string]string) string {
			r := started(3)
			settings["min.insync.replicas"] = "1"
			r.tree.apply([]catalog.Op{set(catalog.DefaultBrokerConfigPath(), catalog.EncodeConfig(settings))})
			for _, c := range e.commands {
				r.run(c)
			}
			return e.takeSurvey(r)
		}
		if with, without := outcome(map[string]string{e.setting: e.value}), outcome(map[string]string{}); with != e.with || without != e.without {
			t.Errorf("%s=%s: %s, want %s; without it %s, want %s", e.setting, e.value, with, e.with, without, e.without)
		}
	}
}
