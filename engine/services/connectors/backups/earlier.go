package backups

import (
	"encoding/json"

	"cairn/engine/services/connect/task"
	"cairn/engine/storage/backup/series"
)

// earlierMax is how many series a connector remembers. Older ones are no longer pruned.
const earlierMax = 500

// ownSeries is what the connector may prune beside its current series.
type ownSeries struct {
	ClusterID string         `json:"cluster_id"`
	Earlier   []series.Ended `json:"earlier,omitempty"`
}

// loadOwnSeries reads the task's state. If ending is true, the stored series becomes an earlier one.
// A state from a backup or from another cluster owns nothing.
func loadOwnSeries(get func(key string) []byte, clusterID string, ending bool) (own ownSeries) {
	if json.Unmarshal(get(ownKey), &own) != nil || own.ClusterID != clusterID || get(task.RestoredKey) != nil {
		return ownSeries{ClusterID: clusterID}
	}
	if state, err := series.DecodeState(get(seriesKey)); ending && err == nil {
		own.Earlier = append(own.Earlier, series.Ended{Series: state.Series, Next: state.Next})
		own.Earlier = own.Earlier[max(len(own.Earlier)-earlierMax, 0):]
	}
	return own
}
