package connectrest

import (
	"net/http"
	"strconv"
	"strings"

	"cairn/engine/services/connect"
)

// restarting is the state that the response to a restart shows. The runtime has no such state.
const restarting connect.State = "RESTARTING"

func (s *server) stateOf(state connect.State, node int32) object {
	if node == 0 {
		node = s.cfg.NodeID
	}
	return object{"state": state, "worker_id": "node-" + strconv.Itoa(int(node)), "version": s.cfg.Version}
}

func (s *server) taskStateOf(t *connect.TaskStatus) object {
	state := s.stateOf(t.State, t.Node)
	state["id"] = t.ID
	if t.State == connect.Failed {
		state["trace"] = t.Error
	}
	return state
}

func (s *server) statusOf(status *connect.Status) object {
	var node int32
	tasks := []object{}
	for i := range status.Tasks {
		node, tasks = status.Tasks[0].Node, append(tasks, s.taskStateOf(&status.Tasks[i]))
	}
	return object{"name": status.Name, "connector": s.stateOf(status.Target, node), "tasks": tasks, "type": typeOf(&status.Info)}
}

func (s *server) status(r *http.Request) (response, error) {
	status, err := s.runtime.Status(r.Context(), r.PathValue("name"))
	return ok(s.statusOf(&status), err)
}

func (s *server) findTask(r *http.Request) (*connect.TaskStatus, error) {
	status, err := s.runtime.Status(r.Context(), r.PathValue("name"))
	if err != nil {
		return nil, err
	}
	for i := range status.Tasks {
		if t := &status.Tasks[i]; strconv.Itoa(t.ID) == r.PathValue("task") {
			return t, nil
		}
	}
	return nil, notFound("Connector %s has no task %.20s", status.Name, r.PathValue("task"))
}

func (s *server) taskStatus(r *http.Request) (response, error) {
	t, err := s.findTask(r)
	if err != nil {
		return response{}, err
	}
	return ok(s.taskStateOf(t), nil)
}

func (s *server) restartTask(r *http.Request) (response, error) {
	t, err := s.findTask(r)
	if err == nil {
		err = s.runtime.Restart(r.Context(), r.PathValue("name"), connect.Restart{Task: t.ID})
	}
	return response{status: http.StatusNoContent}, err
}

// restart always restarts tasks, because a connector of cairn has no other part that runs. The
// parameter includeTasks only selects the form of the response.
func (s *server) restart(r *http.Request) (response, error) {
	isSet := func(parameter string) bool { return strings.EqualFold(r.URL.Query().Get(parameter), "true") }
	onlyFailed := isSet("onlyFailed")
	status, err := s.runtime.Status(r.Context(), r.PathValue("name"))
	if err == nil {
		err = s.runtime.Restart(r.Context(), status.Name, connect.Restart{Task: connect.AllTasks, OnlyFailed: onlyFailed})
	}
	if !onlyFailed && !isSet("includeTasks") {
		return response{status: http.StatusNoContent}, err
	}
	if !onlyFailed {
		status.Target = restarting
	}
	for i := range status.Tasks {
		if t := &status.Tasks[i]; !onlyFailed || t.State == connect.Failed {
			t.State = restarting
		}
	}
	return response{status: http.StatusAccepted, body: s.statusOf(&status)}, err
}

func (s *server) setTarget(target connect.State, status int) func(*http.Request) (response, error) {
	return func(r *http.Request) (response, error) {
		return response{status: status}, s.runtime.SetTarget(r.Context(), r.PathValue("name"), target)
	}
}
