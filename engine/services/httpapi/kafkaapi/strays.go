package kafkaapi

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/route"
	"cairn/engine/storage/seglog"
)

// strayRoutes serves the logs that this node has set aside.
type strayRoutes struct{ list func() []seglog.Stray }

func (n strayRoutes) add(t *route.Table) {
	newRoute := route.Route{Path: "/stray-logs", Tag: "Nodes", Access: route.Admins}.With
	route.Handle(t, newRoute("listStrayLogs", http.MethodGet, "", "List the partition logs that this node has set aside", "No client can read them."), n.listStrays)
	route.HandleDownload(t, newRoute("exportStrayLog", http.MethodGet, "/{name}/records", "Export the records of a log that was set aside, as JSON Lines",
		"Includes the records of aborted transactions. A line with the field unreadable stands for records that are corrupt or too large."), []string{route.LinesType}, n.exportStray)
	route.Handle(t, newRoute("deleteStrayLog", http.MethodDelete, "/{name}", "Delete a log that was set aside", "A diverged log is refused until its loss is accepted."), n.deleteStray)
}

// StrayLog is a partition's log that a node has set aside.
type StrayLog struct {
	Name      string      `json:"name" doc:"The name of its directory."`
	Topic     string      `json:"topic"`
	Partition int32       `json:"partition"`
	Reason    string      `json:"reason,omitempty" doc:"orphan, trimmed or diverged, if it is known."`
	Bytes     route.Int64 `json:"bytes"`
}

type strayInput struct {
	Name string `path:"name" maxLength:"255"`
}

func (n strayRoutes) listStrays(_ context.Context, in *struct{ route.PageRequest }) (route.Page[StrayLog], error) {
	all := route.Convert(n.list(), func(s seglog.Stray) StrayLog {
		return StrayLog{s.Name, s.Topic, s.Partition, s.Reason, route.Int64(s.Bytes)}
	})
	return route.Paginate(in.PageRequest, all, func(s StrayLog) string { return s.Name })
}

// findStray searches the listing, so that a request never supplies a path.
func (n strayRoutes) findStray(name string) (seglog.Stray, error) {
	for _, s := range n.list() {
		if s.Name == name {
			return s, nil
		}
	}
	return seglog.Stray{}, route.Errorf(http.StatusNotFound, "not_found", "this node has not set aside a log named %q", name)
}

func (n strayRoutes) exportStray(ctx context.Context, in *strayInput, out *route.Download) error {
	s, err := n.findStray(in.Name)
	if err != nil {
		return err
	}
	out.Start(route.LinesType, s.TopicPartition.String()+".jsonl")
	lines := records.NewJSONLines(out, s.Topic)
	gap := func(why string) error { return json.NewEncoder(out).Encode(map[string]string{"unreadable": why}) }
	write := func(r *records.Record) error {
		if r.Unreadable != "" {
			return gap(fmt.Sprintf("offset %d: %s", r.Offset, r.Unreadable))
		}
		return lines.Write(r)
	}
	var streamer batch.Streamer
	return s.Batches(func(whole []byte, corrupt error) error {
		if corrupt != nil {
			return gap(corrupt.Error())
		}
		everything := records.Range{Partition: s.Partition, End: math.MaxInt64}
		return records.WalkFetched(ctx, &streamer, &kmsg.FetchResponseTopicPartition{RecordBatches: whole}, &everything, write)
	})
}

func (n strayRoutes) deleteStray(_ context.Context, in *strayInput) (route.None, error) {
	s, err := n.findStray(in.Name)
	if err != nil {
		return route.None{}, err
	}
	return route.None{}, route.ChangeProblem(s.Delete())
}
