package catalog

import (
	"encoding/json"

	"cairn/engine/auth/quota"
)

// EncodeQuotas encodes an entity's quotas, keyed by Kafka's names.
func EncodeQuotas(rates quota.Rates) []byte {
	named := map[string]float64{}
	for kind, rate := range rates {
		named[quota.Names[kind]] = rate
	}
	b, _ := json.Marshal(named) // cannot fail: the rates have been validated
	return b
}

// DecodeQuotas decodes an entity's quotas. It skips unknown quota types, which a later release may
// have written.
func DecodeQuotas(data []byte) (quota.Rates, error) {
	var named map[string]float64
	if err := json.Unmarshal(data, &named); err != nil {
		return nil, err
	}
	rates := quota.Rates{}
	for name, rate := range named {
		if kind, ok := quota.KindOf(name); ok && rate > 0 {
			rates[kind] = rate
		}
	}
	return rates, nil
}
