package node

import (
	"net/http"

	"cairn/engine/console"
	"cairn/engine/internal/scrub"
)

func (n *Node) openScrub() error {
	deps := scrub.Deps{
		Node: n.id.Number, Data: n.cfg.Data, FS: n.deps.FS, Clock: n.deps.Clock, Observer: n.deps.Observer, Ready: n.readySoon,
		VerifyOwn: n.verifyOwnFiles, OwnDamage: n.ownDamage,
	}
	if n.broker != nil {
		n.scrub = n.broker.OpenScrub(deps)
	} else {
		n.scrub = scrub.Open(deps)
	}
	n.closes("scrub", n.scrub.Close)
	return nil
}

func scrubSections(s *scrub.Scrubber) []console.Section {
	status := func(w http.ResponseWriter, _ *http.Request) { answerJSON(w, s.ClusterStatus()) }
	start := func(w http.ResponseWriter, r *http.Request) {
		started, err := s.StartCluster(r)
		if err != nil {
			answerStatus(w, err, http.StatusBadRequest)
			return
		}
		answerJSON(w, started)
	}
	return []console.Section{
		{Path: "/scrub", For: console.Viewers, Title: "progress of the scrub, and corruption found, on each node", Handler: http.HandlerFunc(status)},
		{Path: "/scrub/start", Handler: hereAlone(start)},
	}
}
