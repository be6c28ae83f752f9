package services_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"cairn/engine/api/recordfmt"
)

func TestCSVExportKeepsEveryField(t *testing.T) {
	h := openCluster(t).anonymous()
	_, topic := h.newTopic(1, nil)
	wide := `"f":0`
	for i := range recordfmt.FieldsMax {
		wide += fmt.Sprintf(`,"f%d":0`, i)
	}
	for _, value := range []string{`{"time":"x","Temp, °C":18.7}`, `{"late":{"a.b":true}}`, "{" + wide + "}"} {
		h.do("POST", topic+"/records", fmt.Sprintf(`{"records":[{"timestamp_ms":"1767225600000","value":{"text":%q}}]}`, value)).want(200)
	}
	export := topic + "/export?format=csv&"
	for query, want := range map[string]string{
		"all_fields=true&to_offset=2": `partition,offset,time,key,value,headers,value.time,"Temp, °C",late.a\.b
0,0,2026-01-01T00:00:00.000Z,,"{""time"":""x"",""Temp, °C"":18.7}",,x,18.7,
0,1,2026-01-01T00:00:00.000Z,,"{""late"":{""a.b"":true}}",,,,true
`,
		"all_fields=true&header_only=true&" + jqParameter(".late"): `partition,offset,time,key,value,headers,late.a\.b` + "\n",
		"to_offset=1&decimal=comma&time_zone=Europe/Vienna&fields=" + url.QueryEscape(`Temp\, °C,time`): `partition;offset;time;key;value;headers;Temp, °C;value.time
0;0;2026-01-01T01:00:00.000+01:00;;"{""time"":""x"",""Temp, °C"":18.7}";;18,7;x
`,
	} {
		if got := strings.TrimPrefix(string(h.do("GET", export+query, nil).want(200).Body), "\ufeff"); got != want {
			t.Errorf("%s gives\n%swant\n%s", query, got, want)
		}
	}
	h.do("GET", export+"all_fields=true", nil).wantError(422, "too_many_fields")
	for _, path := range []string{export + "all_fields=true&fields=a", export + "time_zone=Mars", topic + "/export?all_fields=true"} {
		h.do("GET", path, nil).want(400)
	}
}
