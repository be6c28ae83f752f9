package doctor

import "testing"

func TestAConnectorsPortIsPartOfTheExposure(t *testing.T) {
	for port, want := range map[ConnectorPort]Code{
		{Address: ":5514"}:                      codeConnectorPortUnauthenticated,
		{Address: "gateway:5514"}:               codeConnectorPortUnauthenticated,
		{Address: ":5514", Authenticated: true}: codeListenersAuthenticated,
		{Address: "[::1]:5514"}:                 codeListenersLocal,
		{Address: "localhost:5514"}:             codeListenersLocal,
	} {
		d := &diagnosis{}
		d.exposure(wellFacts().Listeners, []ConnectorPort{port})
		if len(d.found) != 1 || d.found[0].Code != want {
			t.Errorf("%+v: got %+v, want %s", port, d.found, want)
		}
	}
}
