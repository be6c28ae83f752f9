//go:build httpapi

package httpapi

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"cairn/test/harness"
)

// pandasChecks follow the manual's example, in the same script.
const pandasChecks = `
assert len(records) == 49, len(records)
assert records.groupby("key")["temp"].max().to_dict() == {"007": 23.5, "NA": 250}
assert records["serial"].dropna().tolist() == [9007199254740993]
assert records["Note, short"].dropna().tolist() == ["late"]
assert str(records["time"].min()) == "2026-03-14 00:00:00+01:00", records["time"].min()
assert len(hours) == 48 and hours["count"].sum() == 49
assert hours.groupby("key")["max"].max().to_dict() == {"007": 23.5, "NA": 250}
`

func TestTheExamplesForGettingDataOut(t *testing.T) {
	n := newNode(t).start()
	midnight := time.Date(2026, 3, 13, 23, 0, 0, 0, time.UTC) // in Vienna
	var input strings.Builder
	add := func(key string, hour int, value string) {
		fmt.Fprintf(&input, `{"key":%q,"timestamp":%d,"value":%q}`+"\n", key, midnight.Add(time.Duration(hour)*time.Hour).UnixMilli(), value)
	}
	for hour := -2; hour < 30; hour++ {
		add("007", hour, fmt.Sprintf(`{"temp":%d.5}`, hour))
		add("NA", hour, `{"temp":60,"motor":{"rpm":900}}`)
	}
	add("NA", 9, `{"temp":250,"serial":9007199254740993,"Note, short":"late"}`)
	n.Cluster.File("plant.jsonl", input.String())
	n.shell("cairn topic create plant --partitions 2 --config retention.ms=-1; cairn produce plant --file plant.jsonl --input-format records")
	n.shell(`cairn produce mqtt --key tele/pump/SENSOR '{"power":150}' '{"power":50}'; cairn produce mqtt --key stat/pump '{"power":200}'`)

	local := strings.NewReplacer("localhost:9600", n.HTTP)
	printed := ""
	for _, b := range blocksOf(t, "data-out.md") {
		script := b.text
		if b.language == "python" {
			script = pandasPython + " " + n.Cluster.File("example.py", local.Replace(b.text)+pandasChecks)
		} else if b.language != "sh" {
			continue
		}
		out, _ := n.shell(script)
		printed += out
	}
	if !strings.HasPrefix(printed, `{"power":150}`+"\n"+`{"machine":"NA","temp":250}`+"\nkey\n") {
		t.Errorf("the examples print\n%s", printed)
	}
	if got, _ := n.shell("wc -l <day.csv; grep -c ';23,5;' hours.csv"); got != "50\n1\n" {
		t.Errorf("day.csv and hours.csv have these numbers of lines: %q", got)
	}

	page, err := os.ReadFile("../../../docs/use/data-out.md")
	harness.Must(t, err)
	grafana := regexp.MustCompile(`/topics/\S+__timeTo}`).FindString(string(page))
	period := strings.NewReplacer("${__timeFrom}", fmt.Sprint(midnight.UnixMilli()), "${__timeTo}", fmt.Sprint(midnight.Add(time.Hour).UnixMilli()))
	if table := n.want(200, "GET", period.Replace(grafana), ""); !strings.HasPrefix(table, "\ufeffstart,end,key,field,count,min,max,mean,") || strings.Count(table, "\n") != 3 {
		t.Errorf("Grafana gets\n%s", table)
	}
}
