package setup

import (
	"net/http"
	"slices"
)

// activity describes the plan's current step.
type activity struct {
	Detail      string `json:"detail,omitempty"` // why the last attempt has failed
	NeedsBackup bool   `json:"needs_backup,omitempty"`
}

// progress is what the owner sees after the claim.
type progress struct {
	activity
	Steps    []step   `json:"steps"`
	Done     int      `json:"done"`
	Notes    []string `json:"notes,omitempty"`
	Site     string   `json:"site"`
	Machines []string `json:"machines"`
	Names    []string `json:"names,omitempty"`
	Console  string   `json:"console"`
	// Recovery is a cairn.toml with which a further machine joins the cluster.
	Recovery string `json:"recovery"`
	clientSettings
}

// clientSettings exist once a new cluster is complete.
type clientSettings struct {
	CA      string            `json:"ca,omitempty"`
	Clients map[string]string `json:"clients,omitempty"`
}

func (s *Server) setActivity(a activity) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.activity = a
}

func (s *Server) progress(r *http.Request) (any, error) {
	s.mu.Lock()
	p, now := s.plan, s.activity
	s.mu.Unlock()
	out := &progress{
		activity: now, Steps: p.Steps, Done: p.Done, Notes: p.Notes, Site: p.Site, Machines: p.Machines, Names: p.Names,
		Console: "https://" + urlHost(s.ownAddress(r)) + ":9600/ui/", Recovery: p.joinSettings(),
	}
	if p.MQTT {
		out.Recovery += mqttSettings
	}
	out.Recovery += p.Encryption
	if p.Done < len(p.Steps) || !slices.Contains(p.Steps, stepSecure) {
		return out, nil
	}
	s.describing.Lock()
	defer s.describing.Unlock()
	err := s.loadClientSettings()
	out.clientSettings = s.clients
	return out, err
}

// loadClientSettings keeps its result for the browser's next poll. The node asks its peers in each
// call, so on slow machines all calls together take longer than the browser's timeout.
func (s *Server) loadClientSettings() error {
	if s.clients.Clients != nil {
		return nil
	}
	var ca struct{ PEM string }
	if err := s.call(http.MethodGet, "/api/v1/ca", nil, &ca); err != nil {
		return err
	}
	var names struct{ Kafka, ZooKeeper, MQTT []string }
	if err := s.call(http.MethodGet, "/api/v1/clients", nil, &names); err != nil {
		return err
	}
	texts := map[string]string{}
	for _, name := range slices.Concat(names.Kafka, names.ZooKeeper, names.MQTT) {
		var client struct{ Text string }
		if err := s.call(http.MethodGet, "/api/v1/clients/"+name+"?user="+adminName, nil, &client); err != nil {
			return err
		}
		texts[name] = client.Text
	}
	s.clients = clientSettings{ca.PEM, texts}
	return nil
}

// leave closes the ports at the next poll.
func (s *Server) leave(struct{}) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closesAt = 0
	return nil
}
