package recordfile

import (
	"strings"
	"testing"
)

const toa5 = `"TOA5","Kiln","CR300","4711","CR300.Std.10","CPU:kiln.CR300","815","Minute"
"TIMESTAMP","RECORD","Temp_Avg","Spare"
"TS","RN","Deg C",""
"","","Avg","Smp"
"2026-03-14 23:59:00",0,611.5,"NAN"
"2026-03-14 24:00:00",1,"-INF","NAN"
`

func TestCampbellFiles(t *testing.T) {
	const want = `{"TIMESTAMP":"2026-03-14 23:59:00","RECORD":0,"Temp_Avg":611.5,"Spare":null}` + "\n" +
		`{"TIMESTAMP":"2026-03-14 24:00:00","RECORD":1,"Temp_Avg":null,"Spare":null}`
	lines := strings.SplitAfter(toa5, "\n")
	for name, content := range map[string]string{
		"a.dat": toa5, "saved.csv": strings.NewReplacer(`"`, "", ",", ";", "611.5", "611,5").Replace(toa5),
		"appended.dat":   strings.Join(lines[:5], "") + strings.Join(lines[:4], "") + lines[5],
		"no-methods.dat": strings.Replace(toa5, `"Avg","Smp"`, `"",""`, 1),
		"spaced.dat":     strings.ReplaceAll(toa5, "\n", "\n\n"),
		"edited.dat":     lines[0] + lines[1] + lines[4] + lines[5],
	} {
		for _, o := range []CSVOptions{{}, {HeaderLine: 2}} {
			if got, _, err := readAll(name, content, csvWith(o)); err != nil || values(got) != want {
				t.Errorf("%s, %+v: %v\n%s", name, o, err, values(got))
			}
		}
	}
	_, f, _ := readAll("a.dat", toa5, Options{})
	for _, want := range []string{"skipping line 1", `line 3, which describes the columns: "TS,RN,Deg C,"`, "skipping line 4", "null (cells: 3)"} {
		if notes := strings.Join(f.Notes, "\n"); !strings.Contains(notes, want) {
			t.Errorf("%q is not in\n%s", want, notes)
		}
	}
}

func TestRowsOfUnitsAreNotData(t *testing.T) {
	const header, data, want = "at,t,flow\n", "08:00,21,0.5\n", `{"at":"08:00","t":21,"flow":0.5}`
	for units, o := range map[string]CSVOptions{
		"-,°C,m3/h\n": {}, "hh:mm,degC,l/min\n": {HeaderLine: 1}, "[time],[K],[x]\n": {}, "TS,C,\n,Avg,Tot\n": {}, "Uhrzeit,Grad,Liter\n1,2\n": {DataLine: 4},
	} {
		got, f, err := readAll("a.csv", header+units+data, csvWith(o))
		if err != nil || values(got) != want || len(f.Notes) < 3 {
			t.Errorf("%q: %v\n%s", units, err, values(got))
		}
	}
	if got, _, err := readAll("a.csv", strings.Repeat(header+",°C,m/s\n"+data, 2), Options{}); err != nil || values(got) != want+"\n"+want {
		t.Errorf("concatenated: %v\n%s", err, values(got))
	}
}

func TestFirstRowsWithoutNumbersAreData(t *testing.T) {
	for content, want := range map[string]int{"unit,t\nkg,n/a\nm,2\n": 2, "a,b\nkg,m\nkg,m\ns,A\n": 3, "a,b\nx,\nx,\ny,\nz,\nw,1\nx,\n": 6} {
		if got, _, err := readAll("a.csv", content, Options{}); err != nil || len(got) != want {
			t.Errorf("%q: %v\n%s", content, err, values(got))
		}
	}
}
