package topics

import (
	"log/slog"
	"strings"
	"testing"

	"cairn/engine/storage/seglog"
)

func TestAShortenedListOfLostTopicsSaysWhereTheOthersAre(t *testing.T) {
	const file = "/logs/commit-journal.lost"
	if text := lostTopics([]string{"a", "b"}, "/logs"); !strings.Contains(text, "a, b.") || strings.Contains(text, file) {
		t.Errorf("two topics: %s", text)
	}
	if text := lostTopics(strings.Fields(strings.Repeat("a ", 100)), "/logs"); !strings.Contains(text, " more ("+file+" lists them all)") {
		t.Errorf("100 topics: %s", text)
	}
}

func TestCorruptionOutsideAPartitionIsLoggedWithoutOne(t *testing.T) {
	for tp, want := range map[seglog.TopicPartition]string{{}: "msg=corrupt\n", {Topic: "a"}: "msg=corrupt topic=a partition=0\n"} {
		var out strings.Builder
		logFor(slog.New(slog.NewTextHandler(&out, nil)), tp).Error("corrupt")
		if !strings.HasSuffix(out.String(), want) {
			t.Errorf("got %q, want the suffix %q", out.String(), want)
		}
	}
}
