package connectrest

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/servicekit/route"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
)

// configBody are the settings in a request. Kafka Connect takes numbers and booleans for strings.
type configBody map[string]any

// patch returns the settings as text, and nil for a null.
func (s configBody) patch() (map[string]*string, error) {
	if s == nil {
		return nil, route.Invalid("the request has no connector configuration")
	}
	patch := make(map[string]*string, len(s))
	for key, value := range s {
		switch value := value.(type) {
		case nil:
			patch[key] = nil
		case string:
			patch[key] = &value
		case json.Number:
			patch[key] = new(value.String())
		case bool:
			patch[key] = new(strconv.FormatBool(value))
		default:
			return nil, route.Invalid("the value of %.200s must be a string; separate the items of a list with commas", key)
		}
	}
	return patch, nil
}

// config returns the settings as text, without the nulls.
func (s configBody) config() (map[string]string, error) {
	patch, err := s.patch()
	config := make(map[string]string, len(patch))
	for key, value := range patch {
		if value != nil {
			config[key] = *value
		}
	}
	return config, err
}

// named is like config, but also checks the setting that repeats the connector's name.
func (s configBody) named(name string) (map[string]string, error) {
	config, err := s.config()
	if inside, set := config[task.NameSetting]; set && strings.TrimSpace(inside) != name {
		return nil, route.Invalid("the name in the configuration (%.200s) differs from the connector's name (%.200s)", inside, name)
	}
	config[task.NameSetting] = name
	return config, err
}

func taskID(name string, id int) object { return object{"connector": name, "task": id} }

func typeOf(info *connect.Info) string {
	if info.Direction == "" {
		return "unknown"
	}
	return string(info.Direction)
}

func infoOf(info *connect.Info) object {
	tasks := make([]object, info.Tasks)
	for id := range tasks {
		tasks[id] = taskID(info.Name, id)
	}
	return object{"name": info.Name, "config": info.Config, "tasks": tasks, "type": typeOf(info)}
}

func created(info *connect.Info) response {
	return response{http.StatusCreated, infoOf(info), prefix + "/connectors/" + url.PathEscape(info.Name)}
}

func expands(r *http.Request, part string) bool {
	return slices.Contains(r.URL.Query()["expand"], part)
}

func (s *server) list(r *http.Request) (response, error) {
	infos, err := s.runtime.List(r.Context())
	names, expanded := []string{}, map[string]object{}
	for i := range infos {
		name := infos[i].Name
		names, expanded[name] = append(names, name), object{}
		if expands(r, "info") {
			expanded[name]["info"] = infoOf(&infos[i])
		}
	}
	if err != nil || !r.URL.Query().Has("expand") {
		return ok(names, err)
	}
	if !expands(r, "status") {
		return ok(expanded, nil)
	}
	statuses, err := s.runtime.Statuses(r.Context())
	for i := range statuses {
		if parts := expanded[statuses[i].Name]; parts != nil {
			parts["status"] = s.statusOf(&statuses[i])
		}
	}
	maps.DeleteFunc(expanded, func(_ string, parts object) bool { return parts["status"] == nil }) // deleted meanwhile
	return ok(expanded, err)
}

func (s *server) create(r *http.Request) (response, error) {
	var body struct {
		Name         string     `json:"name"`
		Config       configBody `json:"config"`
		InitialState string     `json:"initial_state"`
	}
	if err := readBody(r, &body); err != nil {
		return response{}, err
	}
	name, state := strings.TrimSpace(body.Name), connect.State(strings.ToUpper(body.InitialState))
	if state != "" && state != connect.Running && state != connect.Paused && state != connect.Stopped {
		return response{}, route.Invalid("initial_state must be RUNNING, PAUSED or STOPPED")
	}
	config, err := body.Config.named(name)
	if err != nil {
		return response{}, err
	}
	info, err := s.runtime.Create(r.Context(), name, config, state)
	return created(&info), err
}

func (s *server) get(r *http.Request) (response, error) {
	info, err := s.runtime.Get(r.Context(), r.PathValue("name"))
	return ok(infoOf(&info), err)
}

func (s *server) remove(r *http.Request) (response, error) {
	return response{status: http.StatusNoContent}, s.runtime.Delete(r.Context(), r.PathValue("name"))
}

func (s *server) getConfig(r *http.Request) (response, error) {
	info, err := s.runtime.Get(r.Context(), r.PathValue("name"))
	return ok(info.Config, err)
}

func (s *server) putConfig(r *http.Request) (response, error) {
	var body configBody
	if err := readBody(r, &body); err != nil {
		return response{}, err
	}
	name := strings.TrimSpace(r.PathValue("name"))
	config, err := body.named(name)
	if err != nil {
		return response{}, err
	}
	info, isNew, err := s.runtime.Put(r.Context(), name, config)
	if isNew {
		return created(&info), err
	}
	return ok(infoOf(&info), err)
}

func (s *server) patchConfig(r *http.Request) (response, error) {
	var body configBody
	if err := readBody(r, &body); err != nil {
		return response{}, err
	}
	patch, err := body.patch()
	if err != nil {
		return response{}, err
	}
	info, err := s.runtime.Patch(r.Context(), r.PathValue("name"), patch)
	return ok(infoOf(&info), err)
}

func (s *server) tasks(r *http.Request) (response, error) {
	info, err := s.runtime.Get(r.Context(), r.PathValue("name"))
	config := map[string]string{"task.class": info.Type}
	maps.Copy(config, info.Config)
	tasks := make([]object, info.Tasks)
	for id := range tasks {
		tasks[id] = object{"id": taskID(info.Name, id), "config": config}
	}
	return ok(tasks, err)
}

// topics responds with an empty list for an unknown connector, as Kafka Connect does.
func (s *server) topics(r *http.Request) (response, error) {
	name := r.PathValue("name")
	topics, err := s.runtime.Topics(r.Context(), name)
	return ok(object{name: object{"topics": append([]string{}, topics...)}}, unlessNotFound(err))
}

func (s *server) resetTopics(r *http.Request) (response, error) {
	return response{status: http.StatusAccepted}, unlessNotFound(s.runtime.ResetTopics(r.Context(), r.PathValue("name")))
}

func unlessNotFound(err error) error {
	if errors.Is(err, connect.ErrNotFound) {
		return nil
	}
	return err
}

func (s *server) offsets(r *http.Request) (response, error) {
	offsets, err := s.runtime.Offsets(r.Context(), r.PathValue("name"))
	if errors.Is(err, connect.ErrUnsupported) {
		err = nil
	}
	return ok(object{"offsets": append([]task.Offset{}, offsets...)}, err)
}

func (s *server) alterOffsets(r *http.Request) (response, error) {
	var body struct {
		Offsets []task.Offset `json:"offsets"`
	}
	if err := readBody(r, &body); err != nil {
		return response{}, err
	}
	if len(body.Offsets) == 0 {
		return response{}, route.Invalid("the request lists no offsets")
	}
	for i := range body.Offsets {
		if o := &body.Offsets[i]; string(o.Offset) == "null" {
			o.Offset = nil
		}
	}
	err := s.runtime.AlterOffsets(r.Context(), r.PathValue("name"), body.Offsets)
	return ok(object{"message": "The connector's offsets were altered."}, err)
}

func (s *server) resetOffsets(r *http.Request) (response, error) {
	return ok(object{"message": "The connector's offsets were reset."}, s.runtime.ResetOffsets(r.Context(), r.PathValue("name")))
}
