package schemas

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"cairn/engine/api"
	"cairn/engine/control/doctor"
	"cairn/engine/services/schemas/registry"
	"cairn/engine/services/schemas/rest"
	"cairn/engine/services/schemas/store"
	"cairn/engine/services/schemas/subjects"
)

const (
	// The schema registry cannot read its topic. It serves only the schemas that it already has.
	// Grade: bad.
	codeUnavailable doctor.Code = "schemas-unavailable"
	// The schema registry refuses changes, because another registry runs or a node needs an
	// upgrade. Grade: note.
	codeReadOnly doctor.Code = "schemas-read-only"
	// The schemas have nearly reached their share of the node's memory. Grade: bad.
	codeFull doctor.Code = "schemas-full"
	// The registry's topic has records that are not understood. Grade: note.
	codeSkipped doctor.Code = "schemas-skipped"
	// Another registry has given one ID to several schemas. Grade: bad.
	codeConflict doctor.Code = "schemas-id-conflict"
	// A client has replaced the schema of an ID by writing to the registry's topic. Grade: bad.
	codeRedefined doctor.Code = "schemas-id-redefined"
	// The registry's topic has lost the newest schemas, because it was damaged, deleted or restored.
	// `cairn acknowledge` clears this; otherwise it lasts seven days. Grade: bad.
	codeLost doctor.Code = "schemas-lost"
	// The registry's topic has a cleanup policy that deletes old schemas. Grade: bad.
	codeExpiring doctor.Code = "schemas-expiring"
)

const pollInterval = 5 * time.Second

// monitor reads the topic periodically, so that the node has all schemas when it loses the leader.
type monitor struct {
	registry *registry.Registry
	server   *rest.Server
	bytesMax int64
	protect  func(topic string)
	problem  atomic.Pointer[doctor.Finding]
	loss     store.LossWatch // used only by run
}

func (m *monitor) run(ctx context.Context, ready <-chan struct{}) {
	for next := (<-chan time.Time)(nil); ; ready, next = nil, time.After(pollInterval) {
		select {
		case <-ready:
		case <-next:
		case <-ctx.Done():
			return
		}
		m.problem.Store(m.poll(ctx))
		// A restore or a mirror needs the topic's deletion, which is allowed after that of all schemas.
		if state := m.state(); state.Len() == 0 && state.HighestID() > 0 {
			m.protect("")
		} else {
			m.protect(api.SchemasTopic)
		}
	}
}

func (m *monitor) poll(ctx context.Context) *doctor.Finding {
	issued, _ := m.registry.Store.Issued() // without a quorum, Latest fails too
	state, err := m.registry.Store.Latest(ctx)
	if err != nil {
		return &doctor.Finding{Grade: doctor.Bad, Code: codeUnavailable, Text: err.Error()}
	}
	_ = m.registry.Store.ExpireLoss(ctx, &m.loss) // the next poll tries again
	if m.registry.IsMirror(state) {
		return nil
	}
	if err := m.registry.Store.CheckWritable(ctx); subjects.CodeOf(err) != 0 {
		return &doctor.Finding{Grade: doctor.Note, Code: codeReadOnly, Subject: "cluster", Text: err.Error()}
	}
	if issued > state.HighestID() {
		_ = m.registry.Store.RecordLoss(ctx, state.HighestID()+1, issued) // the next poll tries again
	}
	_ = m.registry.Store.RecordIssued(ctx, state.HighestID()) // the next poll tries again
	_ = m.registry.Store.RecordGap(ctx, issued)               // likewise
	return nil
}

func (m *monitor) state() *subjects.State {
	state, _ := m.registry.Store.Cached()
	return cmp.Or(state, &subjects.State{})
}

func (m *monitor) findings() (all []doctor.Finding) {
	const topic = "topic/" + api.SchemasTopic
	add := func(grade doctor.Grade, code doctor.Code, subject, format string, args ...any) {
		all = append(all, doctor.Finding{Grade: grade, Code: code, Subject: subject, Text: fmt.Sprintf(format, args...)})
	}
	if problem := m.problem.Load(); problem != nil {
		all = append(all, *problem)
	}
	state := m.state()
	if loss, open := m.registry.Store.OpenLoss(); open {
		if _, err := state.ByID(loss.Last); err != nil { // otherwise the schemas have been restored
			add(doctor.Bad, codeLost, "cluster", "topic %s has lost the schemas with the IDs %d to %d, so records with those IDs cannot be decoded: "+
				"restore the topic, or import those schemas with their IDs", api.SchemasTopic, loss.First, loss.Last)
			all[len(all)-1] = doctor.Acknowledgeable(all[len(all)-1], "schemas")
		}
	}
	if state.Bytes > m.bytesMax/10*9 {
		subject, bytes := state.Largest()
		add(doctor.Bad, codeFull, "", "the schemas take %d%% of their limit of %d MiB, at which new ones are refused: delete subjects permanently, or raise --memory; "+
			"the largest subject is %.300q, with %d KiB",
			100*state.Bytes/m.bytesMax, m.bytesMax>>20, subject, bytes>>10)
	}
	if state.Skipped > 0 {
		add(doctor.Note, codeSkipped, topic, "the schema registry does not understand %d of the records in %s: the node's log has the first offsets", state.Skipped, api.SchemasTopic)
	}
	if ids := state.Conflicts(); ids != nil {
		add(doctor.Bad, codeConflict, topic, "several schemas have the ID %d, so records may be decoded wrongly: list them at /schemas/ids/%[1]d/versions, "+
			"and delete all but one permanently", ids[0])
	}
	if id := state.Redefined(); id != 0 {
		add(doctor.Bad, codeRedefined, topic, "a client has replaced the schema with the ID %d, so older records may be decoded wrongly: "+
			"deny Write on topic %s, and produce the original record again before compaction removes it", id, api.SchemasTopic)
	}
	if t := m.registry.Catalog().Topic(api.SchemasTopic); t != nil && t.Settings.Delete {
		add(doctor.Bad, codeExpiring, topic, "retention can delete schemas: set cleanup.policy=compact on topic %s", t.Name)
	}
	return all
}

// writeMetrics ignores write errors, which mean that the client has disconnected.
func (m *monitor) writeMetrics(w io.Writer) {
	state := m.state()
	_, _ = fmt.Fprintln(w, "cairn_schemas", state.Len())
	_, _ = fmt.Fprintln(w, "cairn_schemas_bytes", state.Bytes)
	_, _ = fmt.Fprintln(w, "cairn_schemas_limit_bytes", m.bytesMax)
	_, _ = fmt.Fprintln(w, "cairn_schemas_skipped_records", state.Skipped)
	for _, class := range []int{2, 4, 5} {
		_, _ = fmt.Fprintf(w, "%s{status=\"%dxx\"} %d\n", "cairn_schemas_requests_total", class, m.server.Requests[class].Load())
	}
}
