package remotekafka

import "testing"

func TestSCRAMIterationsAreBounded(t *testing.T) {
	if checkIterations([]byte("r=n,s=cw==,i=16384")) != nil || checkIterations([]byte("r=n,s=cw==,i=2000000000")) == nil {
		t.Error("the limit is not applied")
	}
}
