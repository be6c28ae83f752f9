package services

import (
	"errors"

	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/service"
	"cairn/platform/vfs"
)

// Offers returns what the services offer without being open.
func Offers(list []service.Entry) (all offer.Set) {
	for _, entry := range list {
		all = append(all, entry.Offers...)
	}
	return all
}

// Check runs each service's service.Check.
func Check(cfg service.Config, kafka bool) (warnings []string, err error) {
	offers := Offers(List())
	for _, check := range offer.All[service.Check](offers) {
		found, failure := check(&cfg, kafka, offers)
		warnings, err = append(warnings, found...), errors.Join(err, failure)
	}
	return warnings, err
}

// UnusedTopic returns the topic that a standalone node's services have created by themselves and never
// used, or "".
func UnusedTopic(e *ensemble.Ensemble, fs vfs.FS, data string) string {
	if unused := offer.Find[service.UnusedTopic](Offers(List())); unused != nil {
		return unused(metastore.New(e).View, fs, data)
	}
	return ""
}
